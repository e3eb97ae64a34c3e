// The servers' fields at any time, rebuilt from their changes (field_data.py), and their details in the panel.
//
// A node is a value: {value, born, by, parts}. `value` is its place in the table of values, `born` the change that set
// it, and `by` the last change in it. `parts` has the nodes inside it once they are needed: an Array or a Map.

const MAX_PARTS = 100; // items of a list or dict that the panel shows at first
const MAX_SUMMARY = 70; // characters of a container in one line

class Owner {
  // One instance of a server or a service. `changes` has the columns of its changes.
  constructor(record, changes) {
    this.record = record;
    this.changes = changes;
    let time = 0;
    this.times = changes.after.map((us) => {
      time += us;
      return time;
    });
    this.applied = Infinity; // the number of changes in `root`
  }

  // The node of the whole object at a time. It is valid until the next call.
  at(time) {
    const count = atOrBefore(this.times, time) + 1;
    if (count < this.applied) [this.root, this.applied] = [{ parts: new Map() }, 0];
    for (; this.applied < count; this.applied++) this.apply(this.applied);
    return this.root;
  }

  apply(i) {
    const { changes } = this;
    const path = this.record.paths[changes.path[i]];
    const isEdit = changes.start[i] >= 0;
    let node = this.root;
    for (const step of isEdit ? path : path.slice(0, -1)) {
      node = this.part(node, step);
      if (!node) return;
      node.by = i;
    }
    const parts = this.parts(node);
    const made = { value: changes.value[i], born: i, by: i };
    if (isEdit) {
      const rest = parts.splice(changes.start[i]).slice(changes.removed[i]);
      for (const item of this.parts(made).concat(rest)) parts.push(item);
    } else if (Array.isArray(parts)) parts[Number(path.at(-1))] = made;
    else if (made.value < 0) parts.delete(path.at(-1));
    else parts.set(path.at(-1), made);
  }

  // The nodes inside a node, or undefined for a plain value.
  parts(node) {
    const { values } = this.record;
    if (node.parts || !Array.isArray(values[node.value])) return node.parts;
    const [kind, , places] = values[node.value];
    const nodeOf = (value) => ({ value, born: node.born, by: node.born });
    node.parts = kind === "list" ? places.map(nodeOf) : new Map();
    if (kind !== "list") for (let k = 0; k < places.length; k += 2) node.parts.set(values[places[k]], nodeOf(places[k + 1]));
    return node.parts;
  }

  part(node, step) {
    const parts = node && this.parts(node);
    return Array.isArray(parts) ? parts[Number(step)] : parts?.get(step);
  }

  // A value much as Python writes it. A container gets about `room` characters.
  text(node, room = MAX_SUMMARY) {
    const value = this.record.values[node.value];
    if (!Array.isArray(value)) return value;
    const [kind, name] = value;
    const parts = this.parts(node);
    const words = [];
    let left = room;
    for (const [key, part] of parts.entries()) {
      if (left <= 0) break;
      const inner = kind === "set" ? "" : this.text(part, left - 8);
      words.push({ list: inner, set: key, dict: `${key}: ${inner}`, object: `${key}=${inner}` }[kind]);
      left -= words.at(-1).length + 2;
    }
    const count = parts.length ?? parts.size;
    const isCut = words.length < count;
    const inside = [...words, ...(isCut ? ["…"] : [])].join(", ");
    if (kind === "object") return `${name}(${inside})`;
    let text = kind === "list" ? `[${inside}]` : `{${inside}}`;
    if (name === "tuple") text = `(${inside}${count === 1 ? "," : ""})`;
    else if (name) text = `${name}(${text})`;
    else if (kind === "set" && !count) text = "set()";
    return isCut ? `${text} (${count} items)` : text;
  }

  // The time and the lines of the last change in a node, innermost first. A value from before the record has no lines.
  origin(node) {
    return { time: this.times[node.by], stack: this.record.stacks[this.changes.stack[node.by]] };
  }
}

function prepareFields(trial) {
  const record = trial.fields;
  if (!record) return;
  for (const changes of record.owners) if (changes.part === "raft") changes.part = "server"; // in older pages
  record.owners = record.owners.map((changes) => new Owner(record, changes));
  record.variables = { server: new Set() }; // by part, such as "service": the fields that change in some instance
  for (const { changes } of record.owners) {
    record.variables[changes.part] ??= new Set();
    const seen = new Set();
    for (const path of changes.path) {
      const [name] = record.paths[path];
      (seen.has(name) ? record.variables[changes.part] : seen).add(name);
    }
  }
}

const isRecorded = ({ fields }, time) => Boolean(fields) && time >= fields.since && time <= (fields.until ?? Infinity);

// The newest instance of a "server" or its "service" at a time, even if it has crashed.
function ownerAt(trial, server, part, time) {
  return trial.fields.owners.findLast(
    ({ changes, times }) => changes.server === server && changes.part === part && times[0] <= time,
  );
}

// Why a time has no fields, and how to get them.
function whyUnrecorded({ fields, isRaft }) {
  const advice = "run the test with --sim --picture, and without --isolate";
  const andLogs = isRaft ? " and logs" : "";
  if (!fields) return `To see the servers' fields${andLogs}, ${advice}.`;
  const end = fields.until === null ? "the end" : seconds(fields.until);
  const why = fields.shortened ? "Earlier changes would make the page too large; --watch prints them." : `For all of the trial, ${advice}.`;
  return `Fields${andLogs} were recorded from ${seconds(fields.since)} to ${end}. ${why}`;
}

// --- in the panel ---

// The fields of a server's service, and its own fields and log. `show` selects an item of the picture.
// `entry` is the index of a log entry to mark.
function fieldDetails(trial, { server, time, entry }, show) {
  if (!isRecorded(trial, time)) return [make("p", { class: "quiet note" }, whyUnrecorded(trial))];
  const when = serverAt(trial, server, time).down ? "when it crashed" : `at ${seconds(time)}`;
  const before = (changed) => show({ server, time: changed - 1 });
  const section = (part) => {
    const owner = ownerAt(trial, server, part, time);
    if (!owner) return [];
    const rows = [...owner.parts(owner.at(time))];
    const changes = ([name]) => trial.fields.variables[part].has(name);
    const constants = rows.filter((row) => !changes(row));
    const summary = make("summary", { class: "quiet" }, `unchanged: ${constants.map(([name]) => name).join(", ")}`);
    return [
      make("h3", {}, `fields of ${part} ${server} ${when}`),
      valueList(owner, rows.filter(changes), before, { "data-part": part }),
      ...(constants.length ? [make("details", {}, summary, valueList(owner, constants, before))] : []),
    ];
  };
  const log = logAt(trial, server, time);
  const entries = log?.entries.map(({ index, node }) => [`${index}`, node]) ?? [];
  const logSection = [
    make("h3", {}, `log of server ${server} ${when}`),
    entries.length
      ? valueList(log.owner, entries, before, { "data-part": "log" }, `${entry}`)
      : make("p", { class: "quiet" }, "no entries"),
  ];
  return [...Object.keys(trial.fields.variables).toReversed().flatMap(section), ...(log ? logSection : [])];
}

// Rows of [name, node], each with its last change. A long list shows its end, or the rows up to the one named `marked`.
function valueList(owner, rows, before, attributes = {}, marked = undefined) {
  const list = make("ul", { class: "values", ...attributes });
  const fill = (from, to) => {
    const more = (count, act) => count > 0 && make("li", {}, make("button", { onclick: act }, `${count} more`));
    const items = rows.slice(from, to).map(([name, node]) => valueRow(owner, name, node, before, name === marked));
    const above = more(from, () => fill(Math.max(0, from - MAX_PARTS), to));
    const below = more(rows.length - to, () => fill(from, to + MAX_PARTS));
    list.replaceChildren(...[above, ...items, below].filter(Boolean));
  };
  const place = rows.findIndex(([name]) => name === marked);
  const end = place < 0 ? rows.length : place + MAX_PARTS / 2;
  fill(Math.max(0, end - MAX_PARTS), end);
  return list;
}

function valueRow(owner, name, node, before, isMarked) {
  const { time, stack } = owner.origin(node);
  const origin = stack.length
    ? make(
        "button",
        { class: "origin", title: "show the server just before this change", onclick: () => before(time) },
        `${seconds(time)} in ${stack.join(", from ")}`,
      )
    : make("span", { class: "origin" }, `before ${seconds(time)}`);
  const words = [make("b", {}, name), " ", make("code", {}, owner.text(node))];
  const parts = owner.parts(node);
  const row = (...content) => make("li", { class: isMarked && "marked" }, ...content, origin);
  if (!(parts?.length ?? parts?.size) || owner.record.values[node.value][0] === "set") return row(...words);
  const details = make("details", {}, make("summary", {}, ...words));
  const label = (key) => (owner.record.values[node.value][0] === "object" ? key : `[${key}]`);
  const rows = () => [...parts.entries()].map(([key, part]) => [label(key), part]);
  details.addEventListener("toggle", () => details.append(valueList(owner, rows(), before)), { once: true });
  return row(details);
}
