// The operations of clients on one key in lab 3: a row for each client, and a box for each operation, from its call to
// its return. A green line connects the boxes in the order that the checker found. If that order is incomplete, red
// lines lead from its end to the operations of which one would have to be next.

const CLIENT = { roomy: 16, low: 12, many: 8 }; // px for a row, which is low with this many clients or more
const MOST_OPERATIONS = 500; // in view, up to which the boxes have words

// Add values to the history that drawing needs: rows, and for each operation a time at which it may have taken effect.
function prepareHistory({ history, end }) {
  if (!history) return;
  const all = history.operations.map(([client, kind, value, called, returned, place], i) => ({
    ...{ i, client, kind, value, called, returned: returned === NEVER ? end : returned, place },
    isWrong: history.candidates.includes(i),
    isOpen: returned === NEVER,
  }));
  history.all = all;
  history.clients = [...new Set(all.map(({ client }) => client))].sort((a, b) => a - b);
  history.row = history.clients.length < CLIENT.many ? CLIENT.roomy : CLIENT.low;
  history.ordered = all.filter(({ place }) => place >= 0).sort((a, b) => a.place - b.place);
  let earliest = 0;
  for (const operation of history.ordered) operation.moment = earliest = Math.max(earliest, operation.called);
  let latest = Infinity;
  for (const operation of history.ordered.toReversed()) {
    latest = Math.min(latest, operation.returned);
    operation.moment = (operation.moment + latest) / 2;
  }
}

const historyHeight = ({ history }) => (history ? history.row * (history.clients.length + 1) + ROW.gap : 0);

// The times of the last operations in the order, and of the operations that cannot continue it.
function aroundError({ all, ordered }) {
  return [...ordered.slice(-6), ...all.filter(({ isWrong }) => isWrong)].flatMap(({ called, returned }) => [called, returned]);
}

const quoted = (text) => `'${text}'`;

// An operation in a few words, or "" if they are wider than `room` px.
function briefly(painter, { kind, value }, room) {
  const end = value.length > 12 ? `…${value.slice(-9).replace(/^.*?(?=x )/, "")}` : quoted(value);
  const text = { Get: `→ ${end}`, Put: `put ${end}`, Append: `+ ${end}` }[kind] ?? "";
  return painter.textWidth(text) <= room ? text : "";
}

function drawHistory(painter) {
  const { c, theme, layout, trial, chosen } = painter;
  const { history } = trial;
  if (!history) return;
  const seen = history.all.filter(({ called, returned }) => returned >= painter.begin && called <= painter.end);
  const y = (operation) => rowOf(painter, operation.client);
  for (const client of history.clients) {
    c.fillStyle = theme.lane;
    c.fillRect(layout.gutter, rowOf(painter, client) - history.row / 2 + 1, layout.width, history.row - 2);
  }
  c.font = `10px ${FONT}`;
  for (const operation of seen) {
    const x = painter.x(operation.called);
    const w = Math.max(painter.x(operation.returned) - x, 1.5);
    const [top, height] = [y(operation) - 5, 10];
    c.fillStyle = operation.kind === "Get" ? theme.paper : theme.follower;
    c.fillRect(x, top, w, height);
    c.strokeStyle = operation.i === chosen.operation ? theme.chosen : operation.isWrong ? theme.failure : theme.muted;
    c.lineWidth = operation.i === chosen.operation || operation.isWrong ? 2 : 0.7;
    if (w > 4 || operation.isWrong) c.strokeRect(x, top, w, height);
  }
  drawOrder(painter, y);
  if (seen.length > MOST_OPERATIONS) return;
  for (const operation of seen) {
    const left = Math.max(painter.x(operation.called), layout.gutter) + (operation.isWrong ? 14 : 4);
    const text = briefly(painter, operation, painter.x(operation.returned) - left - 3);
    if (!text) continue;
    c.fillStyle = operation.kind === "Get" ? theme.paper : theme.follower;
    c.fillRect(left - 1, y(operation) - 5, painter.textWidth(text) + 2, 10);
    c.fillStyle = operation.isWrong ? theme.failure : theme.ink;
    c.fillText(text, left, y(operation) + 0.5);
  }
}

function drawOrder(painter, y) {
  const { c, theme, trial } = painter;
  const { ordered, all } = trial.history;
  const path = new Path2D();
  const dots = new Path2D();
  for (const [k, operation] of ordered.entries()) {
    const next = ordered[k + 1] ?? operation;
    if (next.moment < painter.begin || operation.moment > painter.end) continue;
    const [x0, x1] = [painter.x(operation.moment), painter.x(next.moment)];
    if (next.place === operation.place + 1) segment(path, [x0, y(operation), x1, y(next)]);
    dotInto(dots, x0, y(operation), 2);
  }
  c.strokeStyle = c.fillStyle = theme.leader;
  c.lineWidth = 1.3;
  c.stroke(path);
  c.fill(dots);
  const last = ordered.at(-1);
  c.strokeStyle = theme.failure;
  c.lineWidth = 1.6;
  for (const operation of all.filter(({ isWrong }) => isWrong)) {
    const x = painter.x(Math.max(operation.called, Math.min(operation.returned, last?.moment ?? 0)));
    if (last) line(c, painter.x(last.moment), y(last), x + 6, y(operation));
    cross(c, x + 6, y(operation), 4);
  }
}

function rowOf({ layout, trial }, client) {
  return layout.history + trial.history.row * (trial.history.clients.indexOf(client) + 1.5);
}

function drawHistoryNames({ c, theme, layout, trial }) {
  const { history } = trial;
  if (!history) return;
  const narrow = layout.gutter < 60;
  c.font = `11px ${FONT}`;
  c.fillStyle = theme.muted;
  for (const client of history.clients)
    c.fillText(narrow ? `C${client}` : `client ${client}`, 8, rowOf({ layout, trial }, client));
  c.fillStyle = theme.ink;
  const y = layout.history + history.row / 2;
  c.fillText(narrow ? "key" : `key ${quoted(history.key)}`, 8, y);
  c.fillStyle = theme.muted;
  c.fillText(verdictOf(history, trial.message), layout.gutter + 5, y);
}

function verdictOf({ verdict, all, left_out }, message) {
  const count = left_out + all.length;
  if (verdict === "ok" && message) return `the ${count} recorded operations on this key fit one order (green); the test failed for the reason above`;
  if (verdict === "ok") return `the green line is an order of the ${count} operations that explains all results`;
  if (verdict === "unknown") return `${count} operations, too many at once to decide; the green line is the longest order found`;
  return `no order of the ${count} operations explains all results; the green line is the longest`;
}

// The operation at a point: {operation}, or null.
function findOperation(painter, x, y) {
  const { history } = painter.trial;
  const near = ({ called, returned, client }) =>
    Math.abs(rowOf(painter, client) - y) < history.row / 2 && painter.x(called) - 2 <= x && x <= painter.x(returned) + 2;
  const found = history?.all.findLast(near);
  return found ? { operation: found.i } : null;
}

const nameOf = ({ client, kind, value }, key) =>
  kind === "Get"
    ? `client ${client}: Get(${quoted(key)}) → ${quoted(value)}`
    : `client ${client}: ${kind}(${quoted(key)}, ${quoted(value)})`;

const timesOf = ({ called, returned, isOpen }) => `${seconds(called, 4)} to ${isOpen ? "the end" : seconds(returned, 4)}`;

function operationTip({ history }, i) {
  const operation = history.all[i];
  return [nameOf(operation, history.key), timesOf(operation), operation.isWrong ? "No order continues with it." : ""];
}

function operationDetails({ history }, i, show) {
  const operation = history.all[i];
  const beside = (by) => history.ordered.find(({ place }) => operation.place >= 0 && place === operation.place + by);
  const steps = [
    ["‹ before it", beside(-1)],
    ["after it ›", beside(1)],
  ].filter(([, other]) => other);
  const place = operation.place < 0 ? "it has no place" : `number ${operation.place + 1}`;
  return [
    make("h2", {}, `client ${operation.client}: ${operation.kind}(${quoted(history.key)})`),
    make("p", {}, timesOf(operation)),
    make("h3", {}, operation.kind === "Get" ? "result" : "value"),
    make("pre", {}, quoted(operation.value)),
    make("h3", {}, "in the order that the checker found"),
    make("p", {}, operation.isWrong ? "The order cannot continue with it. The store would hold:" : place),
    operation.isWrong && make("pre", {}, quoted(history.state)),
    make(
      "p",
      { class: "steps" },
      ...steps.map(([word, other]) => make("button", { onclick: () => show({ operation: other.i }) }, word)),
    ),
  ].filter(Boolean);
}
