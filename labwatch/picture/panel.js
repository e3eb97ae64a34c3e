// The text on the page: its head, the details of the selected item, the tip at the pointer, and the trial as text.
// All strings are inserted as text. No script converts a string to markup.

// make("p", {class: "x"}, "text", anotherElement)
function make(tag, attributes = {}, ...content) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith("on")) element.addEventListener(name.slice(2), value);
    else if (value !== undefined && value !== false) element.setAttribute(name, value === true ? "" : value);
  }
  element.append(...content.filter((part) => part !== null && part !== undefined && part !== false));
  return element;
}

const byId = (id) => document.getElementById(id);

function showHead(trial, jump) {
  byId("test").textContent = trial.test;
  const failure = trial.alarms.find((alarm) => alarm.kind === "failure");
  const but = {
    paper: "broke a rule of the paper",
    race: "has a data race",
    applied: "servers applied different commands",
    history: "no order explains the results",
  }[trial.alarms[0]?.kind];
  const passed = but ? `The test passed, but ${but}.` : "The test passed.";
  byId("verdict").textContent = failure?.text ?? (trial.message || passed);
  byId("more").textContent = failure ? (trial.stuck.length ? "" : shortFacts(failure)) : trial.passed ? PASSED[trial.alarms[0]?.kind] ?? "" : "";
  byId("verdict").className = failure || but ? "failed" : trial.interrupted ? "" : "passed";
  const facts = [
    trial.seed === null ? "" : `seed ${trial.seed}`,
    trial.how,
    `${trial.has_clients ? trial.servers - 1 : trial.servers} servers`,
    `${trial.messages.count} messages`,
    seconds(trial.end, 1),
  ];
  byId("facts").append(facts.filter(Boolean).join(" · "));
  if (trial.repeat) byId("facts").append(" · ", make("code", {}, trial.repeat));
  if (trial.left_out)
    byId("facts").append(make("br"), `The first ${trial.left_out} events are not shown, because the page would be too large.`);
  byId("changes").append(...codeOf(trial));
  const others = trial.alarms.filter((alarm) => alarm !== failure);
  const causes = trial.causes.filter((cause) => !others.some(({ text }) => cause.includes(text)));
  byId("causes").append(...causes.map((cause) => make("li", {}, cause)));
  byId("alarms").append(
    ...trial.alarms
      .map(
        (alarm, index) =>
          alarm !== failure &&
          make(
            "li",
            {},
            make(
              "button",
              { class: `alarm ${alarm.kind}`, onclick: () => jump(index) },
              make("b", {}, `${SIGNS[alarm.kind]} ${seconds(alarm.time)}`),
              ` ${unsaid(alarm, trial.causes, byId("verdict").textContent)}`,
            ),
          ),
      )
      .filter(Boolean),
  );
}

// The excerpts of the terminal's report. Without any, as in the journal of an earlier release, the recorded facts.
function codeOf({ excerpts = [], recorded_facts = [] }) {
  if (!excerpts.length) return recorded_facts.map((fact) => make("li", {}, make("code", {}, fact)));
  return excerpts.map(([title, code]) => make("li", { class: "excerpt" }, make("h3", {}, title), make("pre", { tabindex: 0 }, code)));
}

// For a trial that failed although the lab's test passed, by the kind of its first alarm.
const PASSED = {
  paper: "The lab's own test passed. The trial failed because the Raft broke this rule of the paper.",
  race: "The lab's own test passed. The trial failed because of this data race.",
};

// The text of an alarm below the verdict. It repeats nothing, and adds what a likely cause says about the alarm.
function unsaid({ text }, causes, verdict) {
  const more = causes.find((cause) => cause.includes(text))?.split(text)[1].replace(/^[;:] /, "");
  if (!verdict.includes(text)) return [text, more].filter(Boolean).join("; ");
  return more ? more[0].toUpperCase() + more.slice(1) : "Show this in the picture.";
}

// The facts after the lab's own sentence in a failure, if they fit into a line and are more than the time.
function shortFacts({ text, detail }) {
  const more = detail.startsWith(text) ? detail.slice(text.length).replace(/^: /, "") : "";
  return more.includes("\n") || more.length > 400 || /^at [\d.]+ s$/.test(more) ? "" : more;
}

// --- details ---

// Rows of a name and a value.
function table(rows) {
  return make(
    "dl",
    {},
    ...rows
      .filter(([, value]) => value !== "" && value !== undefined)
      .flatMap(([name, value]) => [make("dt", {}, name), make("dd", {}, value)]),
  );
}

// The fields of args or a reply, including those that were not sent because they hold their zero value.
// `entries` has the name of the field with log entries, and the index of the first one.
function fields(value, unsent = {}, entries = null) {
  if (value === null || typeof value !== "object" || Array.isArray(value))
    return make("p", {}, value === null ? "nothing" : JSON.stringify(value));
  const rows = Object.entries({ ...unsent, ...value });
  if (!rows.length) return make("p", { class: "quiet" }, "all zero");
  const numbering = (name) => (k) => (name === entries?.[0] ? `index ${entries[1] + k}` : `[${k}]`);
  return table(rows.map(([name, part]) => [name, Array.isArray(part) && part.length ? list(part, numbering(name)) : worded(part)]));
}

const worded = (value) => (typeof value === "string" && value ? value : JSON.stringify(value));

// A shortened list ends with a text such as "... of 30".
function list(parts, numberOf) {
  const item = (part, k) => {
    const length = k === parts.length - 1 && k > 0 && typeof part === "string" && part.match(/^\.\.\. of (\d+)$/)?.[1];
    if (length) return make("li", { class: "quiet" }, `and ${length - k} more, up to ${numberOf(length - 1)}`);
    const isObject = part && typeof part === "object" && !Array.isArray(part);
    const text = isObject ? Object.entries(part).map(([name, value]) => `${name} ${worded(value)}`).join(", ") : worded(part);
    return make("li", {}, make("span", { class: "quiet" }, `${numberOf(k)}: `), text);
  };
  return make("ul", { class: "plain entries" }, ...parts.map(item));
}

function messageDetails(trial, i, go, show) {
  const m = trial.messages;
  const since = (time) =>
    time === NEVER
      ? undefined
      : `${seconds(time, 6)}${time > m.sent[i] ? `  (+${((time - m.sent[i]) / 1000).toFixed(3)} ms)` : ""}`;
  const kind = KINDS[m.kindOf[i]];
  const operation = trial.operations[m.operation[i]];
  const method = trial.texts[m.method[i]];
  const [ofArgs, ofReply] = Object.hasOwn(trial.unsent, method) ? trial.unsent[method] : [];
  return [
    make("h2", {}, make("span", { class: `sign ${kind}` }), method),
    make("p", { class: "route" }, `${senderOf(trial, i)} → server ${m.to[i]}`),
    make("p", {}, fateOf(trial, i)),
    operation && make("p", {}, make("button", { onclick: () => show({ operation: operation.i }) }, `part of ${callOf(operation)}`)),
    make("h3", {}, "args"),
    fields(trial.values[m.args[i]], ofArgs, m.entries?.[i]),
    make("h3", {}, "reply"),
    m.ended[i] === NEVER ? make("p", { class: "quiet" }, "none") : fields(trial.values[m.reply[i]], ofReply),
    make("h3", {}, "times"),
    table([
      ["sent", since(m.sent[i])],
      ["reached", since(m.reached[i])],
      ["handler began", since(m.began[i])],
      ["handler ended", since(m.ended[i])],
      ["reply left", since(m.left[i])],
      [m.isLost[i] ? "given up" : "Call returned", since(m.back[i])],
    ]),
    make(
      "p",
      { class: "steps" },
      ...[m.server[i], m.to[i]]
        .filter((s, k, all) => all.indexOf(s) === k)
        .flatMap((server) => [
          make(
            "button",
            { onclick: () => go(server, -1), "aria-label": `previous message of ${laneName(trial, server)}` },
            `‹ ${laneName(trial, server)}`,
          ),
          make(
            "button",
            { onclick: () => go(server, 1), "aria-label": `next message of ${laneName(trial, server)}` },
            `${laneName(trial, server)} ›`,
          ),
        ]),
    ),
  ];
}

function markDetails(trial, i) {
  const k = trial.marks;
  const titles = {
    applied: "applied",
    accepted: "Start accepted",
    saved: "saved",
    snapshot: "snapshot made",
    installed: "snapshot installed",
    printed: "printed",
    stalled: "a thread stalled",
    died: "a thread died",
  };
  return [
    make("h2", {}, `server ${k.server[i]}: ${titles[k.kind[i]] ?? k.kind[i]}`),
    make("p", {}, `at ${seconds(k.time[i], 6)}`),
    make("pre", {}, trial.texts[k.text[i]]),
  ];
}

function alarmDetails(trial, i, show) {
  const alarm = trial.alarms[i];
  const titles = {
    failure: "The test failed",
    paper: "Broken rule of the Raft paper",
    race: "Data race",
    applied: "Different commands applied",
    history: "No order continues here",
  };
  const suspects = (["failure", "history"].includes(alarm.kind) ? trial.suspects : []).map((operation) =>
    make("li", {}, make("button", { onclick: () => show({ operation: operation.i }) }, nameOf(operation))),
  );
  const named = alarm.shows.filter(({ n }, k) => alarm.shows.findIndex((place) => place.n === n) === k);
  const events = named.map((place) => {
    const what = trial.at.get(place.n);
    const i = what?.message;
    const name = i === undefined ? `server ${place.server}` : `${titleOf(trial, i)}, ${saidBy(trial, i)}`;
    return make(
      "li",
      {},
      make(
        "button",
        { onclick: () => show(what ?? { server: place.server, time: place.time }) },
        `${seconds(place.time)}  ${name}`,
      ),
    );
  });
  return [
    make("h2", { class: alarm.kind }, `${SIGNS[alarm.kind]} ${titles[alarm.kind]}`),
    make("p", {}, `at ${seconds(alarm.time)}`),
    !alarm.detail.startsWith(alarm.text) && make("p", {}, alarm.text),
    alarm.detail && make("pre", {}, alarm.detail),
    events.length > 0 && make("h3", {}, alarm.kind === "race" ? "where" : "events that contradict each other"),
    events.length > 0 && make("ul", { class: "plain" }, ...events),
    suspects.length > 0 && make("h3", {}, "follow an operation"),
    suspects.length > 0 && make("ul", { class: "plain" }, ...suspects),
    ...(alarm.kind === "failure" ? threadsOf(trial) : []),
  ];
}

// The stacks of the threads. Threads that hold a lock or wait for one come first.
function threadsOf({ threads, stuck, idle }) {
  const blocks = (texts) => texts.map((text) => make("pre", {}, text));
  return [
    stuck.length > 0 && make("h3", {}, "threads that hold a lock, or wait for one"),
    ...blocks(stuck),
    idle.length > 0 &&
      make("details", {}, make("summary", {}, stuck.length ? "the other threads" : "the threads"), ...blocks(idle)),
    threads.length > 0 && make("h3", {}, "where the threads were"),
    threads.length > 0 && make("ul", { class: "threads" }, ...threads.map((thread) => make("li", {}, thread))),
  ];
}

// The result of a message, or its request if there is no result.
const saidBy = (trial, i) => trial.texts[trial.messages.answer[i]] || trial.texts[trial.messages.label[i]];

function stateTable(trial, { server, time }) {
  const now = serverAt(trial, server, time);
  const k = trial.marks;
  const restrictions = [restrictionOf(now), ...detentionsAt(trial, server, time)].filter(Boolean);
  const network = ["network", now.down ? "" : restrictions.join("\n") || "connected"];
  const restarted = ["restarted", now.restarted === undefined ? "" : seconds(now.restarted)];
  const saved = ["last save", now.saved === undefined ? "none" : `${trial.texts[k.text[now.saved]]}, ${seconds(k.time[now.saved])}`];
  if (!trial.isRaft) return table([["state", now.role], network, restarted, saved]);
  const election = trial.elections.findLast((e) => e.server === server && e.time <= time);
  return table([
    ["role", now.isRecorded || now.down || now.role === "unknown" ? now.role : `${now.role}, judging by its messages`],
    ["term", now.term ? `${now.term}` : "unknown"],
    ["told of", now.told ? `term ${now.told}` : ""],
    network,
    restarted,
    ["applied", now.applied === undefined ? `nothing${now.restarted === undefined ? "" : " since then"}` : trial.texts[k.text[now.applied]]],
    saved,
    ["last candidacy", election ? `term ${election.term} at ${seconds(election.time)}: ${answers(election)}` : "none"],
  ]);
}

// A button for each server, with its state at a time.
function serverList(trial, servers, time, show) {
  const row = (server) => `server ${server}: ${stateWords(serverAt(trial, server, time))}`;
  return make("ul", { class: "plain" }, ...servers.map((server) => make("li", {}, make("button", { onclick: () => show({ server, time }) }, row(server)))));
}

// The clients that may not reach all servers at a time.
function barredList({ barred }, time) {
  const now = barred.filter(([, begin, end]) => begin <= time && time < end);
  return now.map((period) => make("p", {}, describeBarred(period)));
}

function momentDetails(trial, time, show) {
  return [make("h2", {}, `at ${seconds(time)}`), serverList(trial, serversOf(trial), time, show), ...barredList(trial, time)];
}

function serverDetails(trial, moment, show) {
  const { server, time } = moment;
  const { calls, handlers } = underWay(trial, server, time);
  const m = trial.messages;
  const listed = (messages, since) =>
    make(
      "ul",
      { class: "plain" },
      ...messages
        .slice(0, 20)
        .map((i) =>
          make(
            "li",
            {},
            make(
              "button",
              { onclick: () => show({ message: i }) },
              `${titleOf(trial, i)}, for ${((time - since[i]) / 1e6).toFixed(3)} s`,
            ),
          ),
        ),
    );
  return [
    make("h2", {}, laneName(trial, server)),
    make("p", {}, `at ${seconds(time)}`),
    ...(isClients(trial, server) ? barredList(trial, time) : [stateTable(trial, moment), ...fieldDetails(trial, moment, show)]),
    calls.length > 0 && make("h3", {}, `its Calls in progress: ${calls.length}`),
    calls.length > 0 && listed(calls, m.sent),
    handlers.length > 0 && make("h3", {}, `its running handlers: ${handlers.length}`),
    handlers.length > 0 && listed(handlers, m.began),
  ];
}

function storyDetails(trial, i) {
  const [, time, text] = trial.story[i];
  return [make("h2", {}, "the test"), make("p", {}, `at ${seconds(time)}`), make("pre", {}, text)];
}

// --- the tip ---

function tipFor(trial, what, time) {
  const m = trial.messages;
  if (what.message !== undefined) {
    const i = what.message;
    const answer = trial.texts[m.answer[i]];
    return [titleOf(trial, i), trial.texts[m.label[i]], answer ? `→ ${answer}` : "", fateOf(trial, i)];
  }
  if (what.mark !== undefined)
    return [
      `${WORDS[trial.marks.kind[what.mark]] ?? ""}${trial.texts[trial.marks.text[what.mark]]}`,
      seconds(trial.marks.time[what.mark], 4),
    ];
  if (what.operation !== undefined) return operationTip(trial.operations[what.operation]);
  if (what.check !== undefined) return checkTip(trial.checks[what.check]);
  if (what.story !== undefined) return [trial.story[what.story][2], seconds(trial.story[what.story][1])];
  if (what.alarm !== undefined) return [`${SIGNS[trial.alarms[what.alarm].kind]} ${trial.alarms[what.alarm].text}`];
  if (what.track !== undefined) return trackTip(trial, what);
  if (what.group !== undefined) return groupTip(trial, trial.groups[what.group], time);
  if (isClients(trial, what.server)) return ["clients"];
  const now = serverAt(trial, what.server, time);
  const election =
    now.role === "candidate" &&
    trial.elections.findLast((e) => e.server === what.server && e.term === now.term && e.time <= time);
  return [
    `server ${what.server}: ${stateWords(now)}`,
    now.told ? `told of term ${now.told}` : "",
    election ? answers(election) : "",
  ];
}

// --- keys and signs ---

// Conditions for the rows that only some pictures have.
const RAFT = (trial) => trial.isRaft;
const GROUPS = (trial) => trial.groups.length > 0;
const OPERATIONS = (trial) => trial.operations.length > 0;
const RAFT_GROUPS = (trial) => RAFT(trial) && GROUPS(trial);
const RAFT_CLIENTS = (trial) => RAFT(trial) && (GROUPS(trial) || trial.has_clients);

const HELP = [
  ["← →, drag", "move; with shift, further"],
  ["+ −, wheel", "zoom"],
  ["0", "all of the trial"],
  ["f", "the failure"],
  ["c", "the likely cause", (trial) => trial.cause_period?.length],
  ["b", "the next broken rule, race or other alarm"],
  ["↑ ↓", "choose a server"],
  ["g", "open or fold its group", GROUPS],
  ["n p", "its next, previous message"],
  [". ,", "the next, previous event of any kind"],
  ["o O", "the next, previous operation of a client", OPERATIONS],
  ["z", "zoom to the marked item"],
  ["e", "equal steps, or true time"],
  ["h", "heartbeats", RAFT],
  ["l", "the logs of all servers", RAFT],
  ["/", "search; Enter for the next"],
  ["Esc", "close this; nothing marked"],
  ["Back", "the previous view; the address has the current one"],
];
const LEGEND = [
  ["band leader", "leader: a high band", RAFT],
  ["band candidate", "candidate: striped", RAFT],
  ["band follower", "follower: a thin line", RAFT],
  ["band unknown", "unknown: dots. Nothing has shown its role since it was started, was told of a newer term, or may have stepped down", RAFT],
  ["band cut", "hatched: disconnected, in the minority of a partition, or a client that cannot reach all servers"],
  ["sign vote", "RequestVote: broken line; a full dot where it returns: granted, an empty one: refused", RAFT],
  ["sign entries", "AppendEntries with entries", RAFT],
  ["sign heartbeat", "heartbeat: hidden at first, unless the likely cause or a broken rule is about it", RAFT],
  ["sign snapshot", "InstallSnapshot: wide", RAFT],
  ["sign other", "another RPC, or a heartbeat that a server sends to itself", RAFT],
  ["sign between", "a Call that only servers make, from one group to another", RAFT_GROUPS],
  ["sign client", "a Call of a client, or of a server that calls another group as clients do", RAFT_CLIENTS],
  ["sign repeat", "a poll or a retry without a new reply: at first only a tick at the bottom of its sender's lane", RAFT_CLIENTS],
  ["sign held", "a Call whose request or reply the test has held or dropped", (trial) => trial.detentions.length],
  ["sign echo", "an echo: a clerk's request that the test has sent again", (trial) => trial.messages.kind.includes("echo")],
  ["", "amber at the top of a lane: a stalled thread", (trial) => trial.stalls.length],
  ["", "▸ a folded group: one lane for all its servers, without the messages among them", GROUPS],
  ["", "a bar above the servers: a check of the test; green if it passed, red if it failed, grey for a pause"],
  ["", "amber below a check: a failed attempt, with the reason"],
  ["", "a dotted arrow: a reply; ✕  lost there"],
  ["", "▪  printed"],
  ["", "•  applied,  ▾  Start accepted,  ▪  on the band: a snapshot", RAFT],
  ["", "small tick under a server: it saved its state"],
  ["", "thin line under a server: a Call of its that has not returned yet"],
  ["", "line above a server: a handler of its that has not returned yet"],
  ["", "a box: an operation of a client, filled if it writes, with a red frame if the failure is about it", OPERATIONS],
  ["", "blue circles: where the marked operation was accepted and applied", OPERATIONS],
  ["", "a green line through the boxes: the order that the checker found", (trial) => trial.history],
  ["", "✖ failure, ▲ data race"],
  ["", "◆ rule of the paper, ≠ applied differently, ✕ no order of the operations continues", RAFT],
];

function fillHelp(trial) {
  const applicable = (rows) => rows.filter(([, , applies]) => !applies || applies(trial));
  const signs = applicable(LEGEND).map(([sign, words]) => make("li", {}, sign && make("span", { class: sign }), words));
  byId("keys").append(
    make("div", {}, make("h2", {}, "Keys"), table(applicable(HELP))),
    make("div", {}, make("h2", {}, "Signs"), make("ul", { class: "plain" }, ...signs)),
  );
}

// --- as text ---

const CHUNK = 250; // lines in an element. The browser lays out only visible elements

function fillText(trial) {
  const lines = asText(trial).map(
    ({ time, who, text }) => `${(time / 1e6).toFixed(6).padStart(11)}  ${who.padEnd(10)}${text}`,
  );
  const chunks = [];
  for (let k = 0; k < lines.length; k += CHUNK) chunks.push(make("pre", {}, lines.slice(k, k + CHUNK).join("\n")));
  byId("lines").replaceChildren(...chunks);
}
