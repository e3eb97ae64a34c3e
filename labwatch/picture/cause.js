// What the page must show when it opens: the servers, messages and stalls behind the likely cause.

const REACTION = 5000; // us after the arrival of a message or the end of a stall, in which a server acts on it

function prepareCause(trial) {
  const m = trial.messages;
  const { servers, period } = trial.first_cause ?? { servers: [], period: [] };
  const isAtCause = (i) => servers.some((server) => period.some((time) => isBusyWith(m, i, server, time)));
  // Other kinds of messages need no help to be seen.
  trial.messagesOfCause = [...m.n.keys()].filter((i) => ["heartbeat", "held"].includes(m.kind[i]) && isAtCause(i));
  const ofAlarms = trial.alarms.flatMap(({ shows }) => shows.map(({ n }) => trial.at.get(n)?.message));
  trial.neverHidden = new Set([...trial.messagesOfCause, ...ofAlarms]);
  trial.stallsOfCause = stallsBehind(trial, period.length ? period : trial.cause_period ?? []);
  for (const stall of trial.stallsOfCause) stall.isOfCause = true;
}

// Whether a server sends a request at a time, or has just got that request or its reply.
function isBusyWith(m, i, server, time) {
  const hasJustCome = (arrival) => arrival !== NEVER && arrival <= time && time <= arrival + REACTION;
  if (m.to[i] === server) return hasJustCome(m.began[i]) && (m.ended[i] === NEVER || time <= m.ended[i]);
  return m.server[i] === server && (m.sent[i] === time || (!m.isLost[i] && hasJustCome(m.back[i])));
}

// Of the stalls at the lines that the failure needs: those during a period, or else the last one before it.
function stallsBehind(trial, [begin = trial.failed ?? trial.end, end = begin]) {
  const earlier = trial.stalls.filter((stall) => stall.is_needed && stall.begin <= end);
  const during = earlier.filter((stall) => stall.end + REACTION >= begin);
  return during.length ? during : earlier.toSorted((a, b) => a.end - b.end).slice(-1);
}

// The times of the cause, and the periods of its held messages and its stalls.
function timesOfCause(trial) {
  const held = trial.messagesOfCause.flatMap((i) => trial.messages.detentions[i] ?? []);
  const periods = [...held, ...trial.stallsOfCause].flatMap(({ begin, end }) => [begin, end]);
  return [...(trial.first_cause?.period ?? []), ...periods].filter((time) => time >= trial.begin);
}

// The main server of the likely cause. Without one, the first server that its text or the report's code names.
function serverOfCause({ first_cause, causes, excerpts = [], servers }) {
  const texts = [causes[0], ...excerpts.map(([title]) => title)];
  const server = first_cause?.servers[0] ?? Number(texts.join("\n").match(/\bserver (\d+)/)?.[1]);
  return server < servers ? server : undefined;
}

// The server that has answered the operation in question, or whose handler still has its request.
function answeringServer(trial) {
  const m = trial.messages;
  const [operation] = trial.suspects;
  if (!operation) return undefined;
  return m.to[answerTo(trial, operation) ?? operation.calls.findLast((i) => m.began[i] !== NEVER && m.ended[i] === NEVER)];
}
