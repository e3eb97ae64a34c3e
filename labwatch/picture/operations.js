// The operations of clients: a row for each client, and a box for each operation, from its call to its return.
// A green line connects the operations on one key in the order that the checker found. If that order is incomplete, red
// lines lead from its end to the operations of which one would have to be next.

const CLIENT = { roomy: 16, low: 12, many: 8 }; // px for a row, which is low with this many clients or more
const MOST_OPERATIONS = 500; // in view, up to which the boxes have words

const quoted = (text) => `'${text}'`;

// Add values to the operations that drawing needs, and tell each message to which operation it belongs.
function prepareOperations(trial) {
  const checked = (trial.history?.operations ?? []).map(([client, kind, value, called, returned, place], i) => ({
    ...{ client, kind, key: trial.history.key, value: quoted(value), called, returned, calls: [], entries: [] },
    check: { place, isCandidate: trial.history.candidates.includes(i) },
  }));
  trial.hasWays = trial.operations?.length > 0; // the journal of an older release has only the checked operations
  const candidates = trial.history?.verdict === "illegal" ? trial.history.candidates : [];
  if (!trial.hasWays) Object.assign(trial, { operations: checked, suspects: candidates, moves: [] });

  const identity = ({ client, called, returned }) => `${client} ${called} ${returned}`;
  const checks = new Map(checked.map((operation) => [identity(operation), operation.check]));
  trial.messages.operation = [];
  for (const [i, operation] of trial.operations.entries()) {
    Object.assign(operation, checks.get(identity(operation)), { i, isOpen: operation.returned === NEVER });
    if (operation.isOpen) operation.returned = trial.end;
    // The echo of a Get counts from the original's call on, but its box must not cover the original.
    operation.drawnFrom = operation.is_echo ? (trial.messages.sent[operation.calls[0]] ?? operation.called) : operation.called;
    for (const message of operation.calls) trial.messages.operation[message] = i;
  }
  trial.suspects = trial.suspects.map((i) => trial.operations[i]).filter(Boolean);
  trial.key = trial.suspects[0]?.key ?? trial.history?.key; // the key in question
  trial.order = trial.operations.filter(({ place }) => place >= 0).sort((a, b) => a.place - b.place);
  placeInOrder(trial.order);
}

// Give each operation a time at which it may have taken effect.
function placeInOrder(order) {
  let earliest = 0;
  for (const operation of order) operation.moment = earliest = Math.max(earliest, operation.called);
  let latest = Infinity;
  for (const operation of order.toReversed()) {
    latest = Math.min(latest, operation.returned);
    operation.moment = (operation.moment + latest) / 2;
  }
}

// Choose the operations that are drawn, and the clients that get a row.
function filterOperations(trial, oneKey) {
  const isShown = (operation) => !oneKey || operation.key === trial.key || trial.suspects.includes(operation);
  trial.shownOperations = trial.operations.filter(isShown);
  trial.clients = [...new Set(trial.shownOperations.map(({ client }) => client))].sort((a, b) => a - b);
  trial.showsOrder = Boolean(trial.history) && (!oneKey || trial.history.key === trial.key);
}

const clientRow = ({ clients }) => (clients.length < CLIENT.many ? CLIENT.roomy : CLIENT.low);
const operationsHeight = (trial) => (trial.clients.length ? clientRow(trial) * (trial.clients.length + 1) + ROW.gap : 0);
const rowOf = ({ layout, trial }, client) => layout.operations + clientRow(trial) * (trial.clients.indexOf(client) + 1.5);

// --- words ---

const isRead = ({ kind }) => /^(Get|Query)/.test(kind);

// Such as "Append('a', 'x')".
function callOf(operation) {
  const { kind, key, value } = operation;
  if (key === null) return kind;
  if (operation.is_echo) return `echo of ${kind}(${quoted(key)})`;
  return isRead(operation) ? `${kind}(${quoted(key)})` : `${kind}(${quoted(key)}, ${value})`;
}

const withResult = (operation) => callOf(operation) + (isRead(operation) && operation.value ? ` → ${operation.value}` : "");
const nameOf = (operation) => `client ${operation.client}: ${withResult(operation)}`;

function timesOf({ called, returned, isOpen }) {
  return isOpen ? `called at ${seconds(called, 4)}; it has not returned` : `${seconds(called, 4)} to ${seconds(returned, 4)}`;
}

const operationTip = (operation) => [nameOf(operation), timesOf(operation), "Click to follow it."];

function operationLines({ operations }) {
  const text = (operation) => `${withResult(operation)}, ${timesOf(operation)}`;
  return operations.map((o) => ({ n: 0, time: o.called, who: `client ${o.client}`, text: text(o), what: { operation: o.i } }));
}

function verdictOf({ history, message }) {
  const operations = `${history.left_out + history.operations.length} operations on key ${quoted(history.key)}`;
  if (history.verdict === "ok" && message) return `the ${operations} fit one order (green); the test failed for the reason above`;
  if (history.verdict === "ok") return `the green line is an order of the ${operations} that explains all results`;
  if (history.verdict === "unknown") return `${operations}, too many at once to decide; the green line is the longest order found`;
  return `no order of the ${operations} explains all results; the green line is the longest`;
}

// --- drawing ---

function drawOperations(painter) {
  const { c, theme, layout, trial } = painter;
  const seen = trial.shownOperations.filter(({ called, returned }) => returned >= painter.begin && called <= painter.end);
  c.font = `10px ${FONT}`;
  for (const client of trial.clients) drawClientRow(painter, client);
  for (const operation of seen) drawBox(painter, operation);
  if (trial.showsOrder) drawOrder(painter);
  for (const operation of seen.length > MOST_OPERATIONS ? [] : seen) {
    const y = rowOf(painter, operation.client);
    const left = Math.max(painter.x(operation.drawnFrom), layout.gutter) + (operation.isCandidate ? 14 : 4);
    const room = Math.min(painter.x(operation.returned), layout.width) - left - 3;
    const text = [withResult(operation), callOf(operation), operation.is_echo ? "echo" : operation.kind].find((words) => painter.textWidth(words) <= room);
    if (!text) continue;
    c.fillStyle = isRead(operation) ? theme.paper : theme.line;
    c.fillRect(left - 1, y - 4, painter.textWidth(text) + 2, 8);
    c.fillStyle = theme.ink;
    c.fillText(text, left, y + 0.5);
  }
  for (const operation of trial.suspects) drawFrame(painter, operation, theme.failure);
  if (painter.chosen.operation !== undefined) drawFrame(painter, trial.operations[painter.chosen.operation], theme.chosen);
}

// A row is hatched while its client may not reach all servers.
function drawClientRow(painter, client) {
  const { c, theme, layout, trial } = painter;
  const height = clientRow(trial) - 2;
  const top = rowOf(painter, client) - height / 2;
  c.fillStyle = theme.lane;
  c.fillRect(layout.gutter, top, layout.width, height);
  c.fillStyle = theme.hatch;
  for (const [, begin, end] of trial.barred.filter(([barred]) => barred === client)) {
    c.fillRect(painter.x(begin), top, painter.x(end) - painter.x(begin), height);
  }
}

function drawBox(painter, operation) {
  const { c, theme } = painter;
  const x = painter.x(operation.drawnFrom);
  const width = Math.max(painter.x(operation.returned) - x, 1.5);
  const top = rowOf(painter, operation.client) - 5;
  c.fillStyle = width <= 4 ? theme.muted : isRead(operation) ? theme.paper : theme.line;
  c.fillRect(x, top, width, 10);
  c.strokeStyle = theme.muted;
  c.lineWidth = 0.7;
  c.setLineDash(operation.is_echo ? DASHES.echo : []);
  if (width > 4) c.strokeRect(x, top, width, 10);
  if (operation.is_echo) line(c, painter.x(operation.called), top + 10, x, top + 10);
  c.setLineDash([]);
}

// A frame that can be seen around the narrowest box.
function drawFrame(painter, { client, drawnFrom, returned }, colour) {
  const { c } = painter;
  c.strokeStyle = colour;
  c.lineWidth = 2;
  c.strokeRect(painter.x(drawnFrom) - 3, rowOf(painter, client) - 7, painter.x(returned) - painter.x(drawnFrom) + 6, 14);
}

function drawOrder(painter) {
  const { c, theme, trial } = painter;
  const y = (operation) => rowOf(painter, operation.client);
  const path = new Path2D();
  const dots = new Path2D();
  for (const [k, operation] of trial.order.entries()) {
    const next = trial.order[k + 1] ?? operation;
    if (next.moment < painter.begin || operation.moment > painter.end) continue;
    const [x0, x1] = [painter.x(operation.moment), painter.x(next.moment)];
    if (next.place === operation.place + 1) segment(path, [x0, y(operation), x1, y(next)]);
    dotInto(dots, x0, y(operation), 2);
  }
  c.strokeStyle = c.fillStyle = theme.leader;
  c.lineWidth = 1.3;
  c.stroke(path);
  c.fill(dots);
  const last = trial.order.at(-1);
  c.strokeStyle = theme.failure;
  c.lineWidth = 1.6;
  for (const operation of trial.shownOperations.filter(({ isCandidate }) => isCandidate)) {
    const x = painter.x(Math.max(operation.drawnFrom, Math.min(operation.returned, last?.moment ?? 0)));
    if (last) line(c, painter.x(last.moment), y(last), x + 6, y(operation));
    cross(c, x + 6, y(operation), 4);
  }
}

function drawClientNames(painter) {
  const { c, theme, layout, trial } = painter;
  if (!trial.clients.length) return;
  c.font = `11px ${FONT}`;
  c.fillStyle = theme.muted;
  for (const client of trial.clients) c.fillText(layout.isNarrow ? `C${client}` : `client ${client}`, 8, rowOf(painter, client));
  const y = layout.operations + clientRow(trial) / 2;
  const verdict = trial.showsOrder ? verdictOf(trial) : "";
  c.fillText(painter.fitted(verdict, layout.width - layout.gutter - 8), layout.gutter + 5, y);
  c.fillStyle = theme.ink;
  if (!layout.isNarrow) c.fillText("operations", 8, y);
}

// The operation at a point, or the nearest one within a few px: {operation}, or null.
function findOperation(painter, x, y) {
  const away = ({ drawnFrom, returned }) => Math.max(painter.x(drawnFrom) - x, x - painter.x(returned), 0);
  const inRow = ({ client }) => Math.abs(rowOf(painter, client) - y) <= clientRow(painter.trial) / 2;
  const near = painter.trial.shownOperations.filter((operation) => away(operation) <= 4 && inRow(operation));
  const found = near.find((operation) => painter.trial.suspects.includes(operation)) ?? near.sort((a, b) => away(a) - away(b))[0];
  return found ? { operation: found.i } : null;
}
