// What a scenario has done to messages and threads: held and dropped messages, and stalls.

const DETENTION_GAP = 500000; // us between two held or dropped messages, up to which they belong to one period
const STALL = { row: 11, gap: 13 }; // px for a bar, and between the bars and the middle of their lane

// Pages of older releases have no detentions, and only the beginnings of stalls.
function prepareDisturbances(trial) {
  const { messages: m, marks: k } = trial;
  trial.detentions ??= [];
  m.detentions = [];
  for (const detention of trial.detentions) {
    const i = detention.message;
    m.detentions[i] = [...(m.detentions[i] ?? []), detention];
    [detention.from, detention.to] = detention.is_reply ? [m.to[i], m.server[i]] : [m.server[i], m.to[i]];
    if (detention.how === "held" && !detention.is_reply) m.arrives[i] = detention.end;
  }
  trial.stalls ??= [...k.n.keys()].filter((mark) => k.kind[mark] === "stalled").map((mark) => ({ mark, end: k.time[mark] }));
  for (const stall of trial.stalls) Object.assign(stall, { server: k.server[stall.mark], begin: k.time[stall.mark] });
}

// --- messages ---

const detentionOf = ({ messages: m }, i, isReply) => m.detentions[i]?.find((detention) => detention.is_reply === isReply);
const lengthOf = ({ begin, end }) => (end - begin < 1e6 ? `${Math.round((end - begin) / 1000)} ms` : seconds(end - begin, 2));

// The words before the label of a request or a reply, such as "held 551 ms: ".
function detentionLabel(detention) {
  if (!detention) return "";
  return detention.how === "held" ? `held ${lengthOf(detention)}: ` : "dropped: ";
}

// A sentence for each thing that the test has done to a Call.
function detentionSentences(trial, i) {
  return (trial.messages.detentions[i] ?? []).map((detention) => {
    const length = detention.how === "held" ? ` for ${lengthOf(detention)}` : "";
    return `The test ${detention.how} ${detention.is_reply ? "the reply" : "the request"}${length}.`;
  });
}

// Join detentions with the same words that follow each other closely: [{words, begin, end}]
function detentionPeriods(detentions, wordsOf) {
  const periods = [];
  const latest = new Map(); // by words
  for (const detention of detentions.toSorted((a, b) => a.begin - b.begin)) {
    const words = wordsOf(detention);
    const last = latest.get(words);
    if (last && detention.begin <= last.end + DETENTION_GAP) last.end = Math.max(last.end, detention.end);
    else {
      periods.push({ words, begin: detention.begin, end: detention.end });
      latest.set(words, periods.at(-1));
    }
  }
  return periods;
}

// What the test does to a server's messages at a time, or has done just before. A line for each peer.
function detentionsAt(trial, server, time) {
  const wordsOf = ({ how, is_reply, from, to }) =>
    `${how} ${is_reply ? "replies" : "requests"} ${from === server ? `to ${laneName(trial, to)}` : `from ${laneName(trial, from)}`}`;
  return detentionPeriods(trial.detentions.filter(({ from, to }) => from === server || to === server), wordsOf)
    .filter(({ begin, end }) => begin <= time && time <= end + DETENTION_GAP)
    .map(({ words, begin, end }) => `the test ${words}, ${seconds(begin)} to ${seconds(end)}`);
}

// --- stalls ---

// The bars of a lane's stalls that are in view: [{stall, x, y, width}]. Those that the failure may need come first.
function stallBars(painter, server) {
  const { layout, trial } = painter;
  const rows = Array(Math.max(1, Math.floor((layout.lane / 2 - STALL.gap) / STALL.row))).fill(-Infinity); // each one's end
  const bars = [];
  for (const stall of trial.stalls.filter((each) => each.server === server)) {
    const free = rows.findIndex((end) => end <= stall.begin);
    const row = free < 0 ? rows.indexOf(Math.min(...rows)) : free;
    rows[row] = Math.max(rows[row], stall.end);
    const y = painter.laneY(server) - layout.lane / 2 + 3 + row * STALL.row;
    if (stall.end >= painter.begin && stall.begin <= painter.end) bars.push({ stall, y, ...barOf(painter, stall.begin, stall.end) });
  }
  return bars.sort((a, b) => Boolean(b.stall.isOfCause) - Boolean(a.stall.isOfCause));
}

function drawStalls(painter, server) {
  const { c, theme, trial } = painter;
  const bars = stallBars(painter, server);
  for (const { x, y, width } of bars.toReversed()) {
    c.fillStyle = theme.candidate;
    c.fillRect(x, y, width, STALL.row - 1);
    c.fillStyle = theme["on-candidate"];
    c.fillRect(x + width - 1, y, 1, STALL.row - 1);
  }
  c.font = `10px ${FONT}`;
  c.fillStyle = theme["on-candidate"];
  for (const { stall, x, y, width } of bars) {
    const texts = [trial.texts[trial.marks.text[stall.mark]], `stalls ${lengthOf(stall)}`];
    const text = texts.find((words) => painter.textWidth(words) <= width - 6);
    if (text) painter.putText(text, x + 3, y + STALL.row / 2, null);
  }
}

// The mark of the stall whose bar is at a point, if there is one.
function findStall(painter, server, x, y) {
  const isHit = (bar) => x >= bar.x && x <= bar.x + bar.width && y >= bar.y && y < bar.y + STALL.row;
  return stallBars(painter, server).find(isHit)?.stall.mark;
}
