// The way of an operation: its Calls, its entries in the log, where they were applied, and the moves of its shard.
// A step is {time, text, what}, where `what` selects the item that shows the step.

const MAX_STEPS = 60; // that the panel lists

// Such as "server 4 of group 100".
const serverName = (trial, server) => `server ${server}${trial.groupOf[server] ? ` of ${trial.groupOf[server].name}` : ""}`;

// The last Call whose reply has arrived before the operation returned, if it has.
function answerTo({ messages: m }, operation) {
  const answered = operation.calls.filter((i) => !m.isLost[i] && m.back[i] !== NEVER && m.back[i] <= operation.returned);
  return operation.isOpen ? undefined : answered.sort((a, b) => m.back[a] - m.back[b]).at(-1);
}

// The last move of the operation's shard before it, the moves during it, and the next one, which must carry a write.
function movesOf(trial, operation) {
  const moves = trial.moves.filter(({ shard }) => shard === operation.shard);
  const during = moves.filter(({ time }) => time > operation.called && time <= operation.returned);
  const before = moves.findLast(({ time }) => time <= operation.called);
  const after = !isRead(operation) && moves.find(({ time }) => time > operation.returned);
  return [before, ...during, after].filter(Boolean);
}

// The result of a Call in a few words.
function resultOfCall(trial, i) {
  const m = trial.messages;
  if (m.isLost[i]) return `no reply: ${trial.texts[m.fate[i]].replace("disabled", "unreachable")}`;
  if (m.back[i] !== NEVER) return trial.texts[m.answer[i]];
  return m.began[i] !== NEVER && m.ended[i] === NEVER ? "its handler has not returned" : "no reply yet";
}

// A step for each kind of Call, at its first time. Calls are of one kind if `describe` gives them the same text.
function callSteps(trial, calls, describe) {
  const { sent } = trial.messages;
  const kinds = new Map();
  for (const i of calls) {
    const text = `${describe(i)} → ${resultOfCall(trial, i)}`;
    if (!kinds.has(text)) kinds.set(text, []);
    kinds.get(text).push(i);
  }
  return [...kinds].map(([text, alike]) => ({
    time: sent[alike[0]],
    text: alike.length > 1 ? `${text} (${alike.length} times, until ${seconds(sent[alike.at(-1)])})` : text,
    what: { message: alike[0] },
  }));
}

function entrySteps(trial, [accepted, applied, [rival]]) {
  const k = trial.marks;
  const step = (mark, text) => ({ time: k.time[mark], text: `server ${k.server[mark]} ${text}`, what: { mark } });
  const words = (mark) => trial.texts[k.text[mark]];
  const index = words(accepted).match(/index (\S+), term \S+$/)[1];
  const fate = applied.length ? "" : ". No server applies this entry";
  const steps = [step(accepted, `accepts ${words(accepted)}${fate}`), ...applied.map((mark) => step(mark, `applies it at index ${index}`))];
  if (rival === undefined) return steps;
  const verb = k.time[rival] < k.time[accepted] ? "has already applied" : "applies";
  const time = Math.max(k.time[rival], k.time[accepted]);
  return [...steps, { ...step(rival, `${verb} another command at index ${words(rival)}`), time }];
}

function moveSteps(trial, { shard, time, text, calls }) {
  const m = trial.messages;
  const track = trial.tracks?.rows.findIndex(({ name }) => name === `shard ${shard}`);
  const describe = (i) => `${partyOf(trial, m.server[i])} calls ${methodOf(trial, i)} on ${partyOf(trial, m.to[i])}`;
  return [{ time, text, what: track >= 0 ? { track, time } : { time } }, ...callSteps(trial, calls, describe)];
}

function returnStep(trial, operation) {
  const answer = answerTo(trial, operation);
  if (answer === undefined) return { time: operation.returned, text: "it returns without a reply", what: { time: operation.returned } };
  const m = trial.messages;
  const state = stateWords(serverAt(trial, m.to[answer], m.ended[answer]));
  const text = `it returns with the answer of ${serverName(trial, m.to[answer])} (${state})`;
  return { time: operation.returned, text, what: { message: answer, server: m.to[answer] } };
}

function wayOf(trial, operation) {
  const m = trial.messages;
  const answer = answerTo(trial, operation);
  const describe = (i) => `${methodOf(trial, i)}${m.sent[i] > operation.returned ? " again" : ""} to ${serverName(trial, m.to[i])}`;
  const steps = [
    ...callSteps(trial, operation.calls.filter((i) => i !== answer), describe),
    ...callSteps(trial, operation.calls.filter((i) => i === answer), describe),
    ...operation.entries.flatMap((entry) => entrySteps(trial, entry)),
    ...movesOf(trial, operation).flatMap((move) => moveSteps(trial, move)),
    ...(operation.isOpen ? [] : [returnStep(trial, operation)]),
  ];
  return steps.sort((a, b) => a.time - b.time);
}

// --- in the panel ---

// `picture` selects and shows the items behind the buttons.
function operationDetails(trial, operation, picture) {
  const link = (what, ...text) => make("li", {}, make("button", { onclick: () => picture.follow(what) }, ...text));
  const barred = trial.barred.filter(([client, begin, end]) => client === operation.client && begin <= operation.returned && end > operation.called);
  const others = trial.suspects.includes(operation) ? trial.suspects.filter((other) => other !== operation) : [];
  const steps = wayOf(trial, operation);
  const isUnlogged = trial.hasWays && !operation.entries.length;
  return [
    make("h2", {}, nameOf(operation)),
    make("p", {}, timesOf(operation), Number.isInteger(operation.shard) && `; shard ${operation.shard}`),
    ...barred.map((period) => make("p", {}, `${describeBarred(period)} from ${seconds(period[1])} to ${seconds(period[2])}`)),
    others.length > 0 && make("h3", { class: "failure" }, "it conflicts with"),
    others.length > 0 && make("ul", { class: "plain" }, ...others.map((other) => link({ operation: other.i }, `${nameOf(other)}, ${timesOf(other)}`))),
    trial.hasWays && make("h3", {}, "its way"),
    trial.hasWays && make("ol", { class: "plain way" }, ...steps.slice(0, MAX_STEPS).map(({ time, text, what }) => link(what, make("b", {}, seconds(time, 4)), ` ${text}`))),
    steps.length > MAX_STEPS && make("p", { class: "quiet" }, `and ${steps.length - MAX_STEPS} later steps`),
    isUnlogged && make("p", {}, "The lab has recognised it in no command that Start accepted."),
    ...placeDetails(trial, operation),
    make(
      "p",
      { class: "steps" },
      make("button", { title: "zoom to it (z)", onclick: () => picture.zoomToChosen() }, "Zoom to it"),
      ...[-1, 1].map((by) => neighbourButton(trial, operation, by, picture)),
    ),
  ];
}

function placeDetails({ history }, { place, isCandidate }) {
  if (place === undefined) return [];
  const text = place < 0 ? "it has no place" : `number ${place + 1}`;
  return [
    make("h3", {}, "in the order that the checker found"),
    make("p", {}, isCandidate ? `The order cannot continue with it. The store would hold ${quoted(history.state)}.` : text),
  ];
}

function neighbourButton({ order }, operation, by, picture) {
  const other = operation.place >= 0 && order.find(({ place }) => place === operation.place + by);
  return other && make("button", { onclick: () => picture.follow({ operation: other.i }) }, by < 0 ? "‹ before it" : "after it ›");
}
