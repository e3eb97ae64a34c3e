// The way of an operation: its Calls, its entries in the log, where they were applied, and the moves of its shard.
// A step is {time, text, what}, where `what` selects the item that shows the step.

const END_STEPS = 15; // that the panel lists at each end of a long way, until the reader asks for all
const SAME_TIME = 50000; // us within which the same event on several servers is one step

// Such as "server 4 of group 100".
const serverName = (trial, server) => `server ${server}${trial.groupOf[server] ? ` of ${trial.groupOf[server].name}` : ""}`;

// Such as "Get", or "echo of Get".
const requestOf = (trial, i) => `${trial.messages.kind[i] === "echo" ? "echo of " : ""}${methodOf(trial, i)}`;

// The last Call whose reply has arrived before the operation returned, if it has.
function answerTo({ messages: m }, operation) {
  const answered = operation.calls.filter((i) => !m.isLost[i] && m.back[i] !== NEVER && m.back[i] <= operation.returned);
  return operation.isOpen ? undefined : answered.sort((a, b) => m.back[a] - m.back[b]).at(-1);
}

// The last move of the operation's shard before it, the moves during it, and the next one, which must carry a write.
// Operations that conflict get all moves between them, because any of these may have lost a value.
function movesOf(trial, operation) {
  const operations = trial.suspects.includes(operation) ? trial.suspects : [operation];
  const begin = Math.min(...operations.map(({ called }) => called));
  const end = Math.max(...operations.map(({ returned }) => returned));
  const moves = trial.moves.filter(({ shard }) => shard === operation.shard);
  const before = moves.findLast(({ time }) => time <= begin);
  const after = !isRead(operation) && moves.find(({ time }) => time > end);
  return [before, ...moves.filter(({ time }) => time > begin && time <= end), after].filter(Boolean);
}

// The result of a Call in a few words.
function resultOfCall(trial, i) {
  const m = trial.messages;
  const [answer, fate] = [trial.texts[m.answer[i]], trial.texts[m.fate[i]]];
  if (m.detentions[i]) {
    const acts = m.detentions[i].map(({ how, is_reply }) => `${how} ${is_reply ? "the reply" : "the request"}`);
    return `${m.isLost[i] || m.back[i] === NEVER ? "no reply" : answer}; the test ${acts.join(" and ")}`;
  }
  if (m.isLost[i]) return answer ? `${answer}, but this reply is lost` : `no reply: ${fate.replace("disabled", "unreachable")}`;
  if (m.back[i] !== NEVER) return answer;
  return m.began[i] !== NEVER && m.ended[i] === NEVER ? "its handler has not returned" : "no reply yet";
}

// A Call stands at the time of its answer, after the steps of its handler.
function callStep(trial, i, request) {
  const m = trial.messages;
  const time = m.ended[i] === NEVER ? m.sent[i] : m.ended[i];
  return { time, text: `${request} → ${resultOfCall(trial, i)}`, what: { message: i, server: m.to[i] }, isCall: true };
}

// Split items into groups that happen at about one time, in the order of time.
function simultaneous(items, timeOf) {
  const groups = [];
  for (const item of items.toSorted((a, b) => timeOf(a) - timeOf(b))) {
    const group = groups.at(-1);
    if (group && timeOf(item) < timeOf(group[0]) + SAME_TIME) group.push(item);
    else groups.push([item]);
  }
  return groups;
}

function entrySteps(trial, { index, accepted, applied, replaced }) {
  const k = trial.marks;
  const words = (mark) => trial.texts[k.text[mark]];
  const step = (mark, text) => ({ time: k.time[mark], text, what: { mark } });
  const steps = (marks, describe) => simultaneous(marks, (mark) => k.time[mark]).map((some) => step(some[0], describe(some)));
  const servers = (marks) => serversNamed(marks.map((mark) => k.server[mark]));
  const isPending = !applied.length && !replaced.length;
  return [
    step(accepted, `server ${k.server[accepted]} accepts ${words(accepted)}${isPending ? ". It is not applied by the end" : ""}`),
    ...steps(applied, (marks) => `Raft applies index ${index} on ${servers(marks)}`),
    ...steps(replaced, (marks) => `another command is applied on ${servers(marks)}, at index ${words(marks[0])}`),
  ];
}

function moveSteps(trial, { shard, time, text, calls, takings }) {
  const m = trial.messages;
  const track = trial.tracks?.rows.findIndex(({ name }) => name === `shard ${shard}`);
  const request = (i) => `${partyOf(trial, m.server[i])} sends ${trial.texts[m.label[i]]} to ${serverName(trial, m.to[i])}`;
  return [
    { time, text, what: track >= 0 ? { track, time } : { time } },
    ...takings.map((taking) => ({ ...taking, what: { server: taking.server, time: taking.time } })),
    ...calls.map((i) => callStep(trial, i, request(i))),
  ];
}

// The crashes and restarts, while an operation is open, of the servers that it calls. Those at one time are one step.
function outageSteps(trial, { calls, called, returned }) {
  const servers = new Set(calls.map((i) => trial.messages.to[i]));
  const spans = trial.down.filter(([server]) => servers.has(server));
  const steps = [];
  for (const [verb, place] of [["crash", 1], ["restart", 2]]) {
    const during = spans.filter((span) => span[place] > called && span[place] < returned);
    for (const together of simultaneous(during, (span) => span[place])) {
      const time = together[0][place];
      steps.push({ time, text: `${verb} of ${serversNamed(together.map(([server]) => server))}`, what: { time } });
    }
  }
  return steps;
}

// The request that has got the operation's answer, and the return.
function finalSteps(trial, operation, answer) {
  const m = trial.messages;
  const time = operation.returned;
  if (answer === undefined) return operation.isOpen ? [] : [{ time, text: "it returns without a reply", what: { time } }];
  const server = serverName(trial, m.to[answer]);
  const state = stateWords(serverAt(trial, m.to[answer], m.ended[answer]));
  const what = { message: answer, server: m.to[answer] };
  return [
    { time: m.sent[answer], text: `${requestOf(trial, answer)} to ${server}`, what },
    { time, text: `it returns with the answer of ${server} (${state}): ${resultOfCall(trial, answer)}`, what },
  ];
}

function wayOf(trial, operation) {
  const m = trial.messages;
  const answer = answerTo(trial, operation);
  const isAgain = (i) => m.sent[i] > operation.returned && m.kind[i] !== "echo";
  const request = (i) => `${requestOf(trial, i)}${isAgain(i) ? " again" : ""} to ${serverName(trial, m.to[i])}`;
  const steps = [
    ...operation.calls.filter((i) => i !== answer).map((i) => callStep(trial, i, request(i))),
    ...operation.entries.flatMap((entry) => entrySteps(trial, entry)),
    ...movesOf(trial, operation).flatMap((move) => moveSteps(trial, move)),
    ...outageSteps(trial, operation),
    ...finalSteps(trial, operation, answer),
  ];
  return withoutRepeats(steps.sort((a, b) => a.time - b.time));
}

// Count equal Calls instead of listing them, unless another kind of step lies between them.
function withoutRepeats(steps) {
  const kept = [];
  const firsts = new Map(); // by text
  for (const step of steps) {
    if (!step.isCall) firsts.clear();
    const first = firsts.get(step.text);
    if (first) Object.assign(first, { count: (first.count ?? 1) + 1, until: step.time });
    else kept.push(step);
    if (!first && step.isCall) firsts.set(step.text, step);
  }
  return kept.map((step) => (step.count ? { ...step, text: `${step.text} (${step.count} times, until ${seconds(step.until)})` } : step));
}

// --- in the panel ---

// `picture` selects and shows the items behind the buttons.
function operationDetails(trial, operation, picture) {
  const link = (what, ...text) => make("li", {}, make("button", { onclick: () => picture.follow(what) }, ...text));
  const barred = trial.barred.filter(([client, begin, end]) => client === operation.client && begin <= operation.returned && end > operation.called);
  const others = trial.suspects.includes(operation) ? trial.suspects.filter((other) => other !== operation) : [];
  const isInConflict = (others.length > 0 || operation.isCandidate) && trial.history?.key === operation.key;
  const isUnlogged = trial.hasWays && !operation.entries.length;
  return [
    make("h2", {}, nameOf(operation)),
    make("p", {}, timesOf(operation), Number.isInteger(operation.shard) && `; shard ${operation.shard}`),
    operation.is_echo && make("p", {}, "The test sent the Get's request again. The reply counts as a Get that began with the original."),
    ...barred.map((period) => make("p", {}, `${describeBarred(period)} from ${seconds(period[1])} to ${seconds(period[2])}`)),
    others.length > 0 && make("h3", { class: "failure" }, "it conflicts with"),
    others.length > 0 && make("ul", { class: "plain" }, ...others.map((other) => link({ operation: other.i }, `${nameOf(other)}, ${timesOf(other)}`))),
    isInConflict && trial.history?.explanation && make("p", {}, trial.history.explanation),
    trial.hasWays && make("h3", {}, "its way"),
    trial.hasWays && stepList(wayOf(trial, operation), link),
    isUnlogged && make("p", {}, "The lab has recognised it in no command that Start accepted."),
    ...placeDetails(operation),
    make(
      "p",
      { class: "steps" },
      make("button", { title: "zoom to it (z)", onclick: () => picture.zoomToChosen() }, "Zoom to it"),
      ...[-1, 1].map((by) => neighbourButton(trial, operation, by, picture)),
    ),
  ];
}

function stepList(steps, link) {
  const items = (some) => some.map(({ time, text, what }) => link(what, make("b", {}, seconds(time, 4)), ` ${text}`));
  const list = make("ol", { class: "plain way" });
  const middle = steps.slice(END_STEPS, -END_STEPS);
  const unfold = () => {
    list.replaceChildren(...items(steps));
    list.children[END_STEPS].firstChild.focus();
  };
  const more = make("li", {}, make("button", { class: "quiet", onclick: unfold }, `show ${middle.length} more steps`));
  list.append(...(middle.length > 1 ? [...items(steps.slice(0, END_STEPS)), more, ...items(steps.slice(-END_STEPS))] : items(steps)));
  return list;
}

function placeDetails({ place, isCandidate }) {
  if (place === undefined) return [];
  const text = place < 0 ? "it has no place" : `number ${place + 1}`;
  return [
    make("h3", {}, "in the order that the checker found"),
    make("p", {}, isCandidate ? "The order cannot continue with it." : text),
  ];
}

function neighbourButton({ order }, operation, by, picture) {
  const other = operation.place >= 0 && order.find(({ place }) => place === operation.place + by);
  return other && make("button", { onclick: () => picture.follow({ operation: other.i }) }, by < 0 ? "‹ before it" : "after it ›");
}
