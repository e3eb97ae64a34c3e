// The page's address has the view, so that Reload, Back and a link show the same moment:
//
//     #from=1.2&to=1.5&operation=12&kinds=vote,entries&logs=1
//
// The opening view has no fragment.

const ADDRESS_DELAY = 200; // ms without a change after which the address follows, because browsers limit how often it may

// The number of items of each kind that can be selected.
const itemCounts = (trial) => ({
  message: trial.messages.count,
  mark: trial.marks.count,
  operation: trial.operations.length,
  check: trial.checks.length,
  story: trial.story.length,
  alarm: trial.alarms.length,
  track: trial.tracks?.rows.length ?? 0,
  group: trial.groups.length,
  server: trial.servers,
  entry: Infinity,
});

// The view without its time range, as pairs of a name and a value.
function viewOf({ trial, selected, chosen, filter, view }) {
  const { time, ...items } = selected ?? {};
  const pairs = {
    ...items,
    at: (chosen.moment / 1e6).toFixed(6),
    marked: selected ? "" : "none",
    lane: chosen.server,
    kinds: KINDS.filter((kind) => filter.kinds.has(kind) && trial.messages.kind.includes(kind)).join(),
    servers: [...filter.servers].join(),
    term: filter.term || "",
    key: filter.oneKey ? 1 : "",
    open: trial.groups.filter(({ isOpen }) => isOpen).map(({ index }) => index).join(),
    steps: view.axis.step ? 1 : "",
    logs: byId("logs").hidden ? "" : 1,
  };
  return Object.entries(pairs).filter(([, value]) => value !== "" && value !== undefined);
}

function addressOf(picture) {
  const [from, to] = picture.times.map((time) => (time / 1e6).toFixed(7));
  return [["from", from], ["to", to], ...viewOf(picture)].map((pair) => pair.join("=")).join("&");
}

// Show the view in an address. Return false if the address does not fit this trial.
function showAddress(picture, address) {
  const { trial, filter } = picture;
  const values = new URLSearchParams(address);
  const list = (name) => values.get(name)?.split(",") ?? [];
  const [from, to, moment] = ["from", "to", "at"].map((name) => Number.parseFloat(values.get(name)) * 1e6);
  const counts = itemCounts(trial);
  const items = Object.keys(counts).filter((name) => values.has(name)).map((name) => [name, Number(values.get(name))]);
  const exists = ([name, i]) => Number.isInteger(i) && i >= 0 && i < counts[name];
  const lane = values.has("lane") ? Number(values.get("lane")) : undefined;
  if (!(from < to && [from, to, moment].every(Number.isFinite) && items.every(exists) && exists(["server", lane ?? 0]))) return false;

  picture.choose(null);
  filter.kinds = new Set(list("kinds"));
  filter.servers = new Set(list("servers").map(Number));
  filter.term = Number(values.get("term")) || 0;
  filter.oneKey = values.has("key") && trial.hasCallsOfKey;
  for (const group of trial.groups) group.isOpen = list("open").includes(`${group.index}`);
  picture.applyFilter();
  picture.showFilter();
  picture.setSteps(values.has("steps"));
  Object.assign(picture.chosen, { server: lane, moment: Math.round(moment) });
  picture.setLogs(values.has("logs") && Boolean(trial.fields?.log));
  if (!values.has("marked")) picture.choose({ ...Object.fromEntries(items), time: Math.round(moment) });
  picture.showTimes(from, to);
  return true;
}

// Each new selection or filter adds an entry to the browser's history, and so does each series of moves and zooms.
function connectAddress(picture) {
  const opening = addressOf(picture);
  let shown; // {address, view}, as the browser has them
  let isMoving = false; // whether the last entry differs from the one before only by its time range
  let drawn; // the address of the last drawing
  let timer;
  const current = () => ({ address: addressOf(picture), view: viewOf(picture).join() });
  const read = () => {
    clearTimeout(timer);
    if (!showAddress(picture, location.hash.slice(1)) && shown) showAddress(picture, opening);
    [shown, isMoving] = [current(), false];
  };
  const write = () => {
    const now = current();
    const isMove = now.view === shown.view;
    if (now.address === shown.address) return;
    history[isMove && isMoving ? "replaceState" : "pushState"](null, "", `${location.href.split("#")[0]}#${now.address}`);
    [shown, isMoving] = [now, isMove];
  };
  read();
  window.addEventListener("popstate", read);
  picture.onDraw = () => {
    const address = addressOf(picture);
    if (address === drawn) return;
    drawn = address;
    clearTimeout(timer);
    timer = setTimeout(write, ADDRESS_DELAY);
  };
}
