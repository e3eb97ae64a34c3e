// The logs of all servers at a time, one above the other and coloured by term, as in Figure 7 of the paper.

const TERM_COLOURS = 8; // the classes term0 to term7 of picture.css
const MAX_SINGLE = 16; // indices up to which each has a column
const MIN_RUN = 4; // in a longer log, this many indices at which nothing differs share a column
const MAX_COMMAND = 1000; // characters by which commands are compared
const SHORT_COMMAND = 6; // characters of a command that a box shows
const LOG_ROW = 18; // px
const LOGS_MARGIN = 56; // px of the heading, the indices and a scroll bar
const LOGS_NOTE = 26; // px of a line that stands for the logs

function prepareLogs(trial) {
  const log = trial.fields?.log;
  if (!log) return;
  log.indexOf = new Map(); // by the value of an entry; null if leaders have put it at several indices
  for (const [value, index] of log.indices) log.indexOf.set(value, log.indexOf.has(value) ? null : index);
}

// The px that the logs take below the drawing.
function logsHeight(trial) {
  if (byId("logs").hidden) return 0;
  const rows = trial.groups.length ? trial.groups.map(({ isOpen, servers }) => (isOpen ? servers.length : 0)) : [trial.servers - Boolean(trial.has_clients)];
  return Math.max(...rows) ? Math.max(...rows) * LOG_ROW + LOGS_MARGIN : LOGS_NOTE;
}

// The open group whose logs are shown: the group of the chosen server, or of the likely cause, or else the first one.
const groupOfLogs = (trial, server) =>
  [trial.groupOf[server], trial.groupOfCause, ...trial.groups].find((group) => group?.isOpen);

// A server's log: {owner, entries: [{index, term, node}], first}, without a placeholder at index 0. `first` is the index
// at which the log begins. Return undefined if the log is unknown.
function logAt(trial, server, time) {
  const { log } = trial.fields;
  const owner = log && ownerAt(trial, server, "server", time);
  const node = owner && log.path.reduce((outer, step) => owner.part(outer, step), owner.at(time));
  const parts = node && owner.parts(node);
  if (!parts) return undefined;
  const termOf = (entry) => Number(trial.fields.values[owner.part(entry, log.term)?.value]) || 0;
  const items = [...parts.entries()].map(([key, entry]) => ({ index: Number(key), term: termOf(entry), node: entry }));
  const offset = Array.isArray(parts) ? firstIndex(trial, server, time, items) : 0;
  for (const item of items) item.index += offset;
  const entries = items.filter(({ index }) => index > 0).sort((a, b) => a.index - b.index);
  return { owner, entries, first: entries[0]?.index ?? snapshotAt(trial, server, time) + 1 };
}

// The index of the last snapshot that a server's service has made or taken; 0 for none.
function snapshotAt(trial, server, time) {
  return trial.snapshots.reduce((last, [at, of, index]) => (at <= time && of === server ? Math.max(last, index) : last), 0);
}

// The index of the first item in a list of entries. After a snapshot, the entries tell it, because Start has returned
// their indices. A list without known entries begins at the server's snapshot.
function firstIndex(trial, server, time, items) {
  const { log } = trial.fields;
  if (!trial.snapshots.some(([at]) => at <= time)) return items[0]?.term > 0 ? 1 : 0;
  const votes = new Map();
  for (const { index, node } of items) {
    const known = log.indexOf.get(node.value);
    if (known) votes.set(known - index, (votes.get(known - index) ?? 0) + 1);
  }
  if (votes.size) return [...votes].reduce((a, b) => (b[1] > a[1] ? b : a))[0];
  return snapshotAt(trial, server, time) + (log.has_placeholder ? 0 : 1);
}

// The command of an entry as text. After a snapshot, the first entry may be only a placeholder, and counts as having none.
// Any server's snapshot counts, because Raft may install it before its own service takes it.
function commandOf(trial, { owner, entries }, entry, time) {
  if (entry === entries[0] && trial.snapshots.some(([at, , index]) => at <= time && index >= entry.index)) return "";
  return owner.text(owner.part(entry.node, trial.fields.log.command) ?? entry.node, MAX_COMMAND);
}

// The columns of the figure: [{from, to, cells}], with a cell for each server: {snapshot}, {}, or {term, applied,
// command, variant}. `variant` is a letter if the entries of this index and term have different commands.
function logColumns(trial, time, logs, applied) {
  const byIndex = logs.map((log) => new Map(log?.entries.map((entry) => [entry.index, entry])));
  const firsts = logs.flatMap((log) => (log ? [log.first] : []));
  const held = byIndex.flatMap((entries) => [...entries.keys()]);
  const indices = new Set([...held, ...[...held, ...firsts].map((index) => index - 1)]);
  const columns = [];
  for (const index of [...indices].filter((i) => i > 0).sort((a, b) => a - b)) {
    const cells = logs.map((log, server) => {
      const entry = byIndex[server].get(index);
      if (entry) return { term: entry.term, applied: index <= applied[server], command: commandOf(trial, log, entry, time) };
      return log && index < log.first ? { snapshot: true } : {};
    });
    for (const cell of cells.filter(({ term }) => term !== undefined)) {
      const commands = [...new Set(cells.filter(({ term, command }) => term === cell.term && command).map(({ command }) => command))];
      cell.variant = cell.command && commands.length > 1 ? String.fromCharCode(97 + commands.indexOf(cell.command)) : "";
    }
    const key = JSON.stringify(cells, ["snapshot", "term", "applied", "variant"]);
    columns.push({ from: (columns.at(-1)?.to ?? 0) + 1, to: index, cells, key });
  }
  if (columns.length <= MAX_SINGLE) return columns;
  const runs = [];
  for (const column of columns) {
    if (runs.at(-1)?.[0].key === column.key) runs.at(-1).push(column);
    else runs.push([column]);
  }
  return runs.flatMap((run) => (run.length < MIN_RUN ? run : [{ ...run[0], to: run.at(-1).to }]));
}

// Show the logs at the chosen time. `show` selects an item of the picture.
function fillLogs(trial, chosen, show) {
  const time = chosen.moment;
  const figure = byId("logs");
  if (figure.hidden) return;
  figure.style.height = `${logsHeight(trial)}px`;
  const group = groupOfLogs(trial, chosen.server);
  if (trial.groups.length && !group) {
    figure.replaceChildren(make("p", {}, "Click on a group to see its servers, their messages and their logs."));
    return;
  }
  const title = make("b", {}, `Logs ${group ? `of ${group.name} ` : ""}at ${seconds(time)}`);
  if (!isRecorded(trial, time)) {
    figure.replaceChildren(make("p", {}, title, ` ${whyUnrecorded(trial)}`));
    return;
  }
  const servers = group?.servers ?? serversOf(trial);
  const states = servers.map((server) => serverAt(trial, server, time));
  const applied = servers.map((server, k) => appliedAt(trial, server, time, states[k]));
  const columns = logColumns(
    trial,
    time,
    servers.map((server) => logAt(trial, server, time)),
    applied,
  );
  const range = ({ from, to }) => (from === to ? `${to}` : `${from}–${to}`);
  const cell = (server, column) => {
    const { term, applied, snapshot, command, variant } = column.cells[server - servers[0]];
    if (snapshot) return make("td", { class: "compacted", title: `${range(column)}: in a snapshot` });
    if (term === undefined) return make("td");
    const isSingle = column.from === column.to;
    const words = `server ${server}, index ${range(column)}, term ${term}${applied ? ", applied" : ""}${isSingle && command ? `: ${command}` : ""}`;
    const attributes = {
      class: `term${Math.abs(term) % TERM_COLOURS}${applied ? " applied" : ""}${variant && " variant"}`,
      title: words,
      "aria-label": words,
      onclick: () => show({ server, time, entry: column.from }),
    };
    const isShort = isSingle && command.length <= SHORT_COMMAND;
    return make("td", {}, make("button", attributes, `${term}${variant}`, isShort && make("small", {}, command)));
  };
  const row = (server) => {
    const state = states[server - servers[0]];
    const name = make("button", { onclick: () => show({ server, time }) }, `server ${server}`);
    const head = make("th", { scope: "row" }, name, stateWords(state));
    return make("tr", { class: state.role }, head, ...columns.map((column) => cell(server, column)));
  };
  const heads = columns.map((column) => make("th", { scope: "col" }, range(column)));
  const indices = make("tr", {}, make("th", { scope: "row" }, columns.length ? "index" : "no entries"), ...heads);
  const scroller = make("div", {}, make("table", {}, indices, ...servers.map(row)));
  const legend = " A box shows the term; a, b: different commands. Underlined: applied. Hatched: in a snapshot.";
  const focused = [...figure.querySelectorAll("button")].indexOf(document.activeElement);
  figure.replaceChildren(make("p", { title: legend }, title, legend), scroller);
  const differs = columns.findIndex(({ cells }) => new Set(cells.map(({ term, variant }) => term && term + variant).filter(Boolean)).size > 1);
  scroller.scrollLeft = differs < 0 ? scroller.scrollWidth : heads[differs].offsetLeft - scroller.clientWidth / 2;
  figure.querySelectorAll("button")[focused]?.focus();
}

// The last index that a server has applied since it started, as a command or with a snapshot.
function appliedAt(trial, server, time, { applied }) {
  const last = applied === undefined ? 0 : Number.parseInt(trial.texts[trial.marks.text[applied]], 10);
  return Math.max(last, snapshotAt(trial, server, time));
}
