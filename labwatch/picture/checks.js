// The checks of the test: a bar for each, from its beginning to its end, and below it the attempts that were in vain.

const CHECK = { bar: 16, attempts: 14, rows: 3, narrow: 3 }; // px, except for rows: at most so many checks at a time
const VERDICTS = { passed: "✓", failed: "✖", ended: "", unfinished: "…" };

// Give each check the first row that is free at its time. Pages of older releases have no checks.
function prepareChecks(trial) {
  trial.checks ??= [];
  const ends = [];
  for (const check of trial.checks) {
    const free = ends.findIndex((end) => end <= check.begin);
    check.row = free < 0 ? Math.min(ends.length, CHECK.rows - 1) : free;
    ends[check.row] = Math.max(ends[check.row] ?? 0, check.end);
  }
  trial.checkRows = ends.length;
}

const checksHeight = (trial) => trial.checkRows * (CHECK.bar + CHECK.attempts + 2);
const checkY = ({ layout }, row) => layout.checks + row * (CHECK.bar + CHECK.attempts + 2);
const checkTitle = ({ verdict, name }) => `${VERDICTS[verdict]} ${name}`.trim();
const attemptText = ([, , reason, count]) => (count > 1 ? `${reason} (${count} times)` : reason);

// The check during which the test failed or was interrupted, if there is one.
const lastCheck = ({ checks }) => checks.findLast(({ verdict }) => verdict === "failed" || verdict === "unfinished");

function drawChecks(painter) {
  const { c, theme, trial } = painter;
  const colours = { passed: theme.leader, failed: theme.failure, ended: theme.faint, unfinished: theme.muted };
  const shown = trial.checks.filter(({ begin, end }) => end >= painter.begin && begin <= painter.end);
  const bars = shown.map((check) => ({ check, y: checkY(painter, check.row), ...barOf(painter, check.begin, check.end) }));
  for (const { check, x, y, width } of bars) {
    const isChosen = check === trial.checks[painter.chosen.check];
    c.fillStyle = colours[check.verdict];
    c.globalAlpha = isChosen ? 0.4 : 0.2;
    c.fillRect(x, y, width, CHECK.bar);
    c.globalAlpha = 1;
    c.fillRect(x + width - CHECK.narrow, y, CHECK.narrow, CHECK.bar);
    for (const attempt of check.attempts) drawAttempt(painter, attempt, y + CHECK.bar + 1);
  }
  // Many checks at a time share the last row. The one that has failed gets its words first.
  const hasFailed = ([, { check }]) => check.verdict === "failed";
  for (const [k, { check, x, y, width }] of [...bars.entries()].sort((a, b) => hasFailed(b) - hasFailed(a))) {
    for (const attempt of check.attempts) labelAttempt(painter, attempt, y + CHECK.bar + 1);
    c.font = `11px ${FONT}`;
    const next = bars.slice(k + 1, k + 20).find((bar) => bar.y === y)?.x ?? painter.layout.width;
    const title = checkTitle(check);
    // The text stands behind a narrow bar if there is more room.
    const behind = width < painter.textWidth(title) + 10 && next - x - width > width;
    const room = (behind ? next - x - width : width) - 8;
    const full = check.result ? `${title}: ${check.result.replace(/^one\(.*? agreement: /, "")}` : title;
    const isRoomy = room > painter.textWidth(title) + 100;
    const texts = [isRoomy ? painter.fitted(full, room) : full, title, title.replace(/ on \d+ servers$/, "")];
    const text = texts.find((t) => painter.textWidth(t) <= room + 4);
    c.fillStyle = theme.ink;
    painter.putText(text ?? painter.fitted(title, room), x + 4 + (behind ? width : 0), y + CHECK.bar / 2 + 0.5, null);
  }
}

// The part of a period that is in view, as a bar that is wide enough to be seen.
function barOf(painter, begin, end) {
  const x = Math.max(painter.x(begin), painter.layout.gutter);
  const right = Math.min(painter.x(end), painter.layout.width + CHECK.narrow);
  return { x, width: Math.max(right - x, CHECK.narrow) };
}

function drawAttempt(painter, attempt, y) {
  const { c, theme } = painter;
  const [begin, end] = attempt;
  if (end < painter.begin || begin > painter.end) return;
  const { x, width } = barOf(painter, begin, end);
  c.fillStyle = theme.candidate;
  c.fillRect(x, y, width - 1, CHECK.attempts - 1);
}

function labelAttempt(painter, attempt, y) {
  const { c, theme } = painter;
  const [begin, end] = attempt;
  if (end < painter.begin || begin > painter.end) return;
  const { x, width } = barOf(painter, begin, end);
  c.font = `10px ${FONT}`;
  c.fillStyle = theme["on-candidate"];
  painter.putText(painter.fitted(attemptText(attempt), width - 8), x + 4, y + CHECK.attempts / 2, null);
}

function drawCheckNames(painter) {
  const { c, layout, trial } = painter;
  if (!trial.checkRows) return;
  c.fillText("its checks", 8, layout.checks + CHECK.bar / 2);
  if (trial.checks.some(({ attempts }) => attempts.length))
    c.fillText("tries again", 8, layout.checks + CHECK.bar + CHECK.attempts / 2 + 1);
}

// Return {check} for the bar at a point, or for a narrow one near it; null for none.
function findCheck(painter, x, y) {
  const row = Math.floor((y - painter.layout.checks) / (CHECK.bar + CHECK.attempts + 2));
  let found = null;
  let least = Infinity;
  painter.trial.checks.forEach((check, i) => {
    const [left, right] = [painter.x(check.begin), painter.x(check.end)];
    if (check.row !== row || x < left - 3 || x > right + 6 || right - left >= least) return;
    [found, least] = [{ check: i }, right - left];
  });
  return found;
}

// The result of a check, in a sentence.
function outcomeOf({ begin, end, verdict, result }) {
  const words = { passed: "Passed", failed: "Failed", ended: "Ended", unfinished: "Still running" };
  return `${words[verdict]} after ${seconds(end - begin)}${result ? `: ${result}` : "."}`;
}

function checkTip(check) {
  return [check.name, outcomeOf(check), ...check.attempts.slice(-5).map((a) => `tried again: ${attemptText(a)}`)];
}

function checkDetails(check) {
  const attempts = check.attempts.map((attempt) => [`until ${seconds(attempt[1])}`, attemptText(attempt)]);
  return [
    make("h2", {}, checkTitle(check)),
    make("p", {}, `from ${seconds(check.begin)} to ${seconds(check.end)}`),
    make("p", {}, outcomeOf(check)),
    ...(attempts.length ? [make("h3", {}, "why it tried again"), table(attempts)] : []),
  ];
}

// The lines of a check in the trial as text.
function checkLines(check, i) {
  const line = (time, text) => ({ n: check.n, time, who: "", text, what: { check: i } });
  return [
    line(check.begin, `${check.name} begins. ${outcomeOf(check)}`),
    ...check.attempts.map((attempt) => line(attempt[1], `${check.name} tries again: ${attemptText(attempt)}`)),
  ];
}
