"use strict";
// The data of the trial, and values that are computed from it. Times are in us. This file does not access the DOM.

// The styles of arrows: Raft's messages, the first methods of any other protocol, and the rest. Between groups of Rafts,
// there are the Calls of servers, the Calls of clients, and the polls and retries of both. A Call that a
// scenario has held, dropped or repeated has that style instead.
const KINDS = [
  ...["vote", "entries", "heartbeat", "snapshot", "method0", "method1", "method2", "method3", "other"],
  ...["repeat", "client", "between"],
  ...["held", "dropped", "echo"],
];
const ROUTINE = ["heartbeat", "repeat"]; // the kinds that are hidden at first
const NEVER = -1;

// Add values to the trial that drawing needs often.
function prepare(trial) {
  const m = trial.messages;
  trial.isRaft = (trial.protocol ?? "raft") === "raft"; // older pages name no protocol
  m.count = m.n.length;
  m.kindOf = Uint8Array.from(m.kind, (kind) => Math.max(0, KINDS.indexOf(kind)));
  m.arrives = Float64Array.from(m.n, (_, i) => arrival(m, i, trial.end));
  m.replies = Float64Array.from(m.n, (_, i) => (m.left[i] === NEVER ? NEVER : m.left[i]));
  m.returns = Float64Array.from(m.back, (back) => (back === NEVER ? trial.end : back));
  m.isLost = m.fate.map((place) => !["delivered", ""].includes(trial.texts[place]));
  m.isYes = m.answer.map((place) => /^(yes|granted|ok)/.test(trial.texts[place])); // older pages say granted
  prepareDisturbances(trial);
  m.endOf = m.n.map((_, i) =>
    Math.max(m.arrives[i], m.returns[i], m.ended[i] === NEVER && m.began[i] !== NEVER ? trial.end : m.ended[i]),
  );
  m.blocks = blocks(m.sent, m.endOf);
  m.shown = new Uint8Array(m.count).fill(1);
  m.isTick = new Uint8Array(m.count); // a repeated Call that is shown without an arrow
  const k = trial.marks;
  k.count = k.n.length;
  trial.terms = [...new Set([...m.term, ...trial.stretches.map(([, , , , term]) => term)])]
    .filter((t) => t > 0)
    .sort((a, b) => a - b);
  trial.at = places(trial);
  trial.apart ??= []; // older pages have neither
  trial.barred ??= [];
  prepareOperations(trial);
  prepareCause(trial);
  prepareChecks(trial);
  prepareFields(trial);
  prepareLogs(trial);
  trial.modes = modes(trial);
  trial.lanes = Array.from({ length: trial.servers }, (_, server) => ({
    stretches: trial.stretches.filter((s) => s[0] === server),
    down: trial.down.filter((s) => s[0] === server),
    cut: trial.cut.filter((s) => s[0] === server),
    apart: trial.apart.filter((s) => s[0] === server),
    marks: [...k.n.keys()].filter((i) => k.server[i] === server),
  }));
  prepareTracks(trial);
  prepareGroups(trial);
  return trial;
}

// The time at which the arrow of a request ends: when it reached its server, or when it was lost.
function arrival(m, i, end) {
  if (m.reached[i] !== NEVER) return m.reached[i];
  return m.back[i] === NEVER ? Math.min(end, m.sent[i] + 1000) : Math.min(m.back[i], m.sent[i] + 30000);
}

// For each block of 64 messages: the first begin and the last end. Blocks that are out of view are skipped.
function blocks(begins, ends) {
  const found = [];
  for (let i = 0; i < begins.length; i += 64) {
    const of = ends.slice(i, i + 64);
    found.push([begins[i], of.reduce((a, b) => Math.max(a, b), 0)]);
  }
  return found;
}

// Call `see` with each message that the filters show and that is under way at some time from `a` to `b`.
function eachMessage(m, a, b, see) {
  for (let block = 0; block < m.blocks.length; block++) {
    const [begin, end] = m.blocks[block];
    if (begin > b) return;
    if (end < a) continue;
    const last = Math.min(m.count, (block + 1) * 64);
    for (let i = block * 64; i < last; i++) {
      if (m.shown[i] && m.sent[i] <= b && m.endOf[i] >= a) see(i);
    }
  }
}

// By the number of an event: the item that shows it, {message: i}, {mark: i} or {story: i}.
function places(trial) {
  const at = new Map();
  trial.messages.n.forEach((n, i) => at.set(n, { message: i }));
  trial.marks.n.forEach((n, i) => at.set(n, { mark: i }));
  trial.story.forEach(([n], i) => at.set(n, { story: i }));
  return at;
}

// The network's mode, its partitions and what the test does to it: [[from, to, words, whether it is reliable], ...]
function modes(trial) {
  const detained = detentionPeriods(trial.detentions, ({ how }) => how);
  const changes = [...trial.network.map(([time]) => time), ...trial.apart.flatMap(([, begin, end]) => [begin, end])];
  changes.push(...detained.flatMap(({ begin, end }) => [begin, end]));
  const times = [...new Set([trial.begin, ...changes, trial.end])].sort((a, b) => a - b);
  const found = [];
  for (const [k, begin] of times.slice(0, -1).entries()) {
    const isOn = (name) => trial.network.findLast(([time, mode]) => time <= begin && mode === name)?.[2];
    const acts = detained.filter((period) => period.begin <= begin && begin < period.end).map(({ words }) => words);
    const byTest = acts.length > 0 && `${acts.sort().join(" and ")} by the test`;
    const byNetwork = isOn("Reliable") === false && "unreliable: delays, drops one in ten";
    const isReliable = !(byTest || byNetwork);
    const parts = [partitionAt(trial, begin), byTest, byNetwork, isReliable && "reliable", isOn("LongReordering") && "long reordering"];
    const words = parts.filter(Boolean).join(", ");
    if (found.at(-1)?.[2] === words) found.at(-1)[1] = times[k + 1];
    else found.push([begin, times[k + 1], words, isReliable]);
  }
  return found;
}

// Such as "partition 0 2 3 | 1 4", or "" if there is none. A server that reaches both sides is on neither.
function partitionAt({ apart }, time) {
  const sides = new Map(); // by the servers that they cannot reach
  for (const [server, begin, end, others] of apart) {
    if (begin <= time && time < end) sides.set(others.join(), [...(sides.get(others.join()) ?? []), server]);
  }
  return sides.size ? `partition ${[...sides.values()].map((side) => side.join(" ")).join(" | ")}` : "";
}

// --- the state at a time -------------------------------------------------------------------------------------------

function spanAt(spans, time) {
  return spans.find(([, begin, end]) => begin <= time && time < end);
}

// All clients share the last lane.
const isClients = (trial, lane) => Boolean(trial.has_clients) && lane === trial.servers - 1;
const serversOf = (trial) => [...trial.lanes.keys()].filter((lane) => !isClients(trial, lane));
const laneName = (trial, lane) => (isClients(trial, lane) ? "clients" : `server ${lane}`);

// The sender of a message: "server 0" or "client 1". Older pages have only its lane.
const senderOf = ({ messages: m, texts }, i) => (m.sender ? texts[m.sender[i]] : `server ${m.server[i]}`);
const briefSender = (trial, i) => senderOf(trial, i).replace("server ", "");

// The method of a message, without its service.
const methodOf = (trial, i) => trial.texts[trial.messages.method[i]].replace(/^.*\./, "");

// The state of a server at a time, as far as the journal shows it.
function serverAt(trial, server, moment) {
  const lane = trial.lanes[server];
  const time = Math.min(moment, trial.end - 1); // all periods end with the trial
  const stretch = spanAt(lane.stretches, time);
  const down = Boolean(spanAt(lane.down, time));
  const latest = (kind) => lane.marks.findLast((i) => trial.marks.time[i] <= moment && trial.marks.kind[i] === kind);
  const applied = latest("applied");
  const restarted = lane.down.findLast(([, , end]) => end <= time && end < trial.end)?.[2];
  return {
    down,
    cut: Boolean(spanAt(lane.cut, time)),
    apart: spanAt(lane.apart, time)?.[3] ?? [], // the servers on the other side of a partition
    isRecorded: Boolean(stretch?.[6]), // whether role and term are those in its fields, and not inferred from messages
    role: down ? "crashed" : stretch ? stretch[3] : trial.isRaft ? "unknown" : "running",
    term: down || !stretch ? 0 : stretch[4],
    told: down || !stretch ? 0 : stretch[5],
    restarted,
    applied: trial.marks.time[applied] < restarted ? undefined : applied, // since the last start
    saved: latest("saved"),
  };
}

// Whether a server that is partitioned from some others is left with no majority of its group.
function isInMinority(trial, server, others) {
  const size = trial.groupOf[server]?.servers.length ?? serversOf(trial).length;
  return others.length > 0 && size - others.length <= size / 2;
}

const serversNamed = (servers) => `server${servers.length > 1 ? "s" : ""} ${servers.join(", ")}`;
const describeApart = (others) => `partitioned from ${others.join(", ")}`;
const describeBarred = ([client, , , servers]) => `client ${client} cannot reach ${serversNamed(servers)}`;

// How the network restricts a server, given its state; "" if it does not.
const restrictionOf = ({ down, cut, apart }) => (down ? "" : cut ? "disconnected" : apart.length ? describeApart(apart) : "");

// Such as "leader, term 2, partitioned from 3, 4".
function stateWords(now) {
  const role = now.role === "unknown" ? "role unknown" : now.role;
  return [role, now.term && `term ${now.term}`, restrictionOf(now)].filter(Boolean).join(", ");
}

// The Calls of a server that have not returned at a time, and its handlers that are running.
function underWay(trial, server, time) {
  const m = trial.messages;
  const calls = [];
  const handlers = [];
  for (let i = 0; i < m.count && m.sent[i] <= time; i++) {
    if (m.server[i] === server && m.returns[i] > time) calls.push(i);
    const runs = m.began[i] !== NEVER && m.began[i] <= time && (m.ended[i] === NEVER || m.ended[i] > time);
    if (m.to[i] === server && runs) handlers.push(i);
  }
  return { calls, handlers };
}

// --- places along the axis -----------------------------------------------------------------------------------------

// Convert times to places on the axis, and back. With true time, the place is the time. With equal steps, the distance
// between two consecutive events is 1, and times between them are interpolated.
function trueTime(trial) {
  const margin = Math.max(1000, (trial.end - trial.begin) * 0.01);
  return { of: (time) => time, back: (place) => place, first: trial.begin - margin, last: trial.end + margin };
}

function equalSteps(trial) {
  const m = trial.messages;
  const times = [trial.begin, trial.end];
  for (let i = 0; i < m.count; i++) {
    if (!m.shown[i]) continue;
    times.push(m.sent[i], m.arrives[i]);
    if (m.replies[i] !== NEVER) times.push(m.replies[i]);
    if (m.back[i] !== NEVER) times.push(m.back[i]);
  }
  for (const { called, returned } of trial.shownOperations) times.push(called, returned);
  for (const [, time] of trial.story) times.push(time);
  for (const { begin, end } of trial.checks) times.push(begin, end);
  for (const [, begin] of trial.stretches) times.push(begin);
  for (const { time } of trial.alarms) times.push(time);
  const sorted = Float64Array.from(new Set(times)).sort();
  const of = (time) => {
    const i = atOrBefore(sorted, time);
    if (i < 0) return (time - sorted[0]) / 1e6;
    if (i === sorted.length - 1) return i + (time - sorted[i]) / 1e6;
    return i + (time - sorted[i]) / (sorted[i + 1] - sorted[i]);
  };
  const back = (place) => {
    const i = Math.max(0, Math.min(sorted.length - 1, Math.floor(place)));
    if (i === sorted.length - 1) return sorted[i] + (place - i) * 1e6;
    return sorted[i] + (place - i) * (sorted[i + 1] - sorted[i]);
  };
  return { of, back, first: -1, last: sorted.length };
}

// The index of the last value in `sorted` that is at most `value`, or -1. `sorted` is in ascending order.
function atOrBefore(sorted, value) {
  let low = 0;
  let high = sorted.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (sorted[middle] <= value) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

// --- words ---------------------------------------------------------------------------------------------------------

const seconds = (us, digits = 3) => `${(us / 1e6).toFixed(digits)} s`;

// The fate of a message, in a sentence.
function fateOf(trial, i) {
  const m = trial.messages;
  const fate = trial.texts[m.fate[i]];
  const took = m.back[i] === NEVER ? "" : ` after ${((m.back[i] - m.sent[i]) / 1000).toFixed(1)} ms`;
  const sentences = {
    "":
      m.began[i] === NEVER
        ? "It is still on its way when the trial ends."
        : "Its handler has not returned when the trial ends.",
    delivered: `Answered${took}.`,
    disabled: `Lost: a disconnection, a partition or a crash separates the two. Call returned False${took}.`,
    "request dropped": `Lost: the network dropped the request. Call returned False${took}.`,
    "reply dropped": `Lost: the handler ran, and the network dropped its reply. Call returned False${took}.`,
    "server gone": `Lost: the server crashed or was cut off before its reply left. Call returned False${took}.`,
    "handler failed": `Lost: the handler failed. Call returned False${took}.`,
    "network closed": "The trial ended first.",
  };
  const echo = m.kind[i] === "echo" && "An echo: the test sent the clerk's request again.";
  const late = m.late[i] && `Its reply was held back for ${m.late[i]} ms.`;
  let outcome = sentences[fate] ?? `Lost: ${fate}. Call returned False${took}.`;
  const detention = m.detentions[i]?.at(-1);
  if (detention && fate === (detention.is_reply ? "reply dropped" : "request dropped")) {
    outcome = `${detention.how === "held" ? "Then it was lost. " : ""}Call returned False${took}.`;
  } else if (detention && !fate && detention.end === trial.end) outcome = "The trial ended first.";
  return [echo, ...detentionSentences(trial, i), outcome, late].filter(Boolean).join(" ");
}

function titleOf(trial, i) {
  return `${methodOf(trial, i)}  ${briefSender(trial, i)} → ${trial.messages.to[i]}`;
}

const SIGNS = { failure: "✖", paper: "◆", race: "▲", applied: "≠", history: "✕" };

// The lines that can be searched and read, in the order of events: {n, time, who, text, what}
function asText(trial) {
  const m = trial.messages;
  const k = trial.marks;
  const lines = [];
  for (let i = 0; i < m.count; i++) {
    const answer = trial.texts[m.answer[i]];
    const asks = `${trial.texts[m.method[i]]} to server ${m.to[i]}: ${trial.texts[m.label[i]]}.`;
    const text = [asks, answer && `It answers ${answer}.`, fateOf(trial, i)].filter(Boolean).join(" ");
    lines.push({ n: m.n[i], time: m.sent[i], who: senderOf(trial, i), text, what: { message: i } });
  }
  for (let i = 0; i < k.count; i++) {
    lines.push({
      n: k.n[i],
      time: k.time[i],
      who: laneName(trial, k.server[i]),
      text: `${WORDS[k.kind[i]] ?? ""}${trial.texts[k.text[i]]}`,
      what: { mark: i },
    });
  }
  trial.story.forEach(([n, time, text], i) => lines.push({ n, time, who: "", text, what: { story: i } }));
  for (const line of [...trial.checks.flatMap(checkLines), ...trackLines(trial), ...operationLines(trial)]) lines.push(line);
  for (const [server, time, , role, term, told] of trial.stretches) {
    const text =
      role === "unknown"
        ? told
          ? `was told of term ${told}`
          : "role unknown"
        : `${role}${term ? ` of term ${term}` : ""}`;
    lines.push({ n: 0, time, who: laneName(trial, server), text, what: { server, time } });
  }
  trial.alarms.forEach((alarm, i) =>
    lines.push({
      n: Infinity,
      time: alarm.time,
      who: "",
      text: `${SIGNS[alarm.kind]} ${alarm.text}`,
      what: { alarm: i },
    }),
  );
  return lines.sort((a, b) => a.time - b.time || a.n - b.n);
}

const WORDS = { applied: "applied ", printed: "prints: " };

// Return a function that says whether a line, or its args and reply, contain all words of a query.
function matcher(trial, query) {
  const words = query.toLowerCase().split(/\s+/).filter(Boolean);
  const m = trial.messages;
  const inValues = trial.values.map((value) => JSON.stringify(value)?.toLowerCase() ?? "");
  return (line) => {
    let text = `${line.who} ${line.text}`.toLowerCase();
    if ("message" in line.what)
      text += ` ${inValues[m.args[line.what.message]]} ${inValues[m.reply[line.what.message]]}`;
    return words.every((word) => text.includes(word));
  };
}
