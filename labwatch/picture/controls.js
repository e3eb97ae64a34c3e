// Connect the buttons, the keys and the pointer to the picture, and start the page.

function connectTools(picture) {
  const { trial } = picture;
  const click = (id, act) => byId(id).addEventListener("click", act);
  click("fit", () => picture.fitAll());
  click("failure", () => picture.toFailure());
  click("cause", () => picture.toCause());
  byId("cause").hidden = !trial.cause_period?.length;
  click("in", () => picture.zoom(1.6));
  click("out", () => picture.zoom(1 / 1.6));
  click("steps", () => picture.setSteps(!picture.view.axis.step));
  click("show-logs", () => picture.setLogs(byId("logs").hidden));
  byId("show-logs").hidden = !trial.fields?.log;
  click("one-key", () => picture.toggleOneKey());
  byId("one-key").hidden = !trial.hasCallsOfKey;
  if (trial.hasCallsOfKey) byId("one-key").textContent = `only key ${quoted(trial.key)}`;
  byId("failure").hidden = !trial.alarms.length;
  const names = { vote: "votes", entries: "entries", heartbeat: "heartbeats", snapshot: "snapshots", other: "other" };
  Object.assign(names, { repeat: "repeated", client: "client calls", between: "between groups", held: "held", dropped: "dropped", echo: "echoes" });
  for (const kind of KINDS) {
    const count = trial.messages.kind.filter((k) => k === kind).length;
    if (!count) continue;
    byId("kinds").append(
      make(
        "button",
        { "data-kind": kind, onclick: () => picture.toggle(picture.filter.kinds, kind), title: `${count} of them` },
        make("span", { class: `sign ${kind}` }),
        names[kind] ?? methodOf(trial, trial.messages.kind.indexOf(kind)),
      ),
    );
  }
  for (let server = 0; server < trial.servers; server++) {
    byId("servers").append(
      make(
        "button",
        {
          "data-server": server,
          onclick: () => picture.toggle(picture.filter.servers, server),
          title: `only messages of ${laneName(trial, server)}`,
          "aria-label": `only messages of ${laneName(trial, server)}`,
        },
        isClients(trial, server) ? "clients" : `${server}`,
      ),
    );
  }
  byId("term").parentElement.hidden = !trial.isRaft;
  byId("term").append(
    make("option", { value: "0" }, "all"),
    ...trial.terms.map((term) => make("option", { value: `${term}` }, `${term}`)),
  );
  byId("term").addEventListener("change", (event) => {
    picture.filter.term = Number(event.target.value);
    picture.applyFilter();
  });
  picture.showFilter();
  click("help", toggleHelp);
  byId("text").addEventListener("toggle", () => byId("lines").childElementCount || fillText(trial));
}

function toggleHelp() {
  const keys = byId("keys");
  keys.hidden = !keys.hidden;
  byId("help").setAttribute("aria-expanded", String(!keys.hidden));
}

function connectSearch(picture) {
  const box = byId("search");
  box.addEventListener("input", () => picture.search(box.value));
  box.addEventListener("keydown", (event) => {
    if (event.key === "Enter") picture.nextMatch(event.shiftKey ? -1 : 1);
    if (event.key === "Escape") picture.canvas.focus();
  });
}

function connectKeys(picture) {
  const acts = {
    ArrowLeft: (event) => picture.pan(-picture.room * (event.shiftKey ? 0.8 : 0.15)),
    ArrowRight: (event) => picture.pan(picture.room * (event.shiftKey ? 0.8 : 0.15)),
    ArrowUp: () => picture.chooseServer(-1),
    ArrowDown: () => picture.chooseServer(1),
    "+": () => picture.zoom(1.6),
    "=": () => picture.zoom(1.6),
    "-": () => picture.zoom(1 / 1.6),
    0: () => picture.fitAll(),
    f: () => picture.toFailure(),
    c: () => picture.toCause(),
    z: () => picture.zoomToChosen(),
    ".": () => picture.stepEvent(1),
    ",": () => picture.stepEvent(-1),
    o: () => picture.stepEvent(1, (what) => what.operation !== undefined),
    O: () => picture.stepEvent(-1, (what) => what.operation !== undefined),
    b: () => picture.nextAlarm(),
    e: () => picture.setSteps(!picture.view.axis.step),
    n: () => picture.step(picture.chosen.server ?? 0, 1),
    p: () => picture.step(picture.chosen.server ?? 0, -1),
    g: () => picture.toggleGroup(picture.trial.groupOf[picture.chosen.server ?? 0]),
    h: () => picture.toggle(picture.filter.kinds, "heartbeat"),
    l: () => picture.trial.fields?.log && picture.setLogs(byId("logs").hidden),
    "/": () => byId("search").focus(),
    "?": toggleHelp,
    Escape: () => (byId("keys").hidden ? picture.choose(null) : toggleHelp()),
  };
  document.addEventListener("keydown", (event) => {
    const inField = event.target.matches("input, select, textarea");
    const moves = event.key.startsWith("Arrow");
    if (inField || event.ctrlKey || event.metaKey || event.altKey || !(event.key in acts)) return;
    if (moves && event.target !== picture.canvas && event.target !== document.body) return;
    event.preventDefault();
    acts[event.key](event);
  });
}

function connectPointer(picture) {
  const { canvas } = picture;
  const tip = byId("tip");
  const pointers = new Map();
  let moved = 0;
  const at = (event) => {
    const box = canvas.getBoundingClientRect();
    return [event.clientX - box.left, event.clientY - box.top];
  };
  canvas.addEventListener("pointerdown", (event) => {
    pointers.set(event.pointerId, at(event));
    canvas.setPointerCapture(event.pointerId);
    moved = 0;
  });
  canvas.addEventListener("pointermove", (event) => {
    const [x, y] = at(event);
    const before = pointers.get(event.pointerId);
    if (!before) return hover(picture, tip, x, y);
    moved += Math.abs(x - before[0]) + Math.abs(y - before[1]);
    if (pointers.size === 2) {
      const other = [...pointers].find(([id]) => id !== event.pointerId)[1];
      picture.zoom(
        Math.max(0.5, Math.min(2, Math.abs(x - other[0]) / Math.max(8, Math.abs(before[0] - other[0])))),
        (x + other[0]) / 2,
      );
    } else if (moved > 3) {
      tip.hidden = true;
      picture.pan(before[0] - x);
    }
    pointers.set(event.pointerId, [x, y]);
  });
  canvas.addEventListener("pointerup", (event) => {
    if (pointers.delete(event.pointerId) && moved <= 3) picture.click(...at(event));
  });
  canvas.addEventListener("pointercancel", (event) => pointers.delete(event.pointerId));
  canvas.addEventListener("pointerleave", () => {
    tip.hidden = true;
    picture.chosen.hover = picture.chosen.cursor = undefined;
    picture.redraw();
  });
  canvas.addEventListener(
    "wheel",
    (event) => {
      event.preventDefault();
      const sideways = event.shiftKey ? event.deltaY || event.deltaX : event.deltaX;
      if (Math.abs(sideways) > Math.abs(event.shiftKey ? 0 : event.deltaY)) return picture.pan(sideways);
      return picture.zoom(Math.exp(-event.deltaY * (event.deltaMode ? 0.05 : 0.002)), at(event)[0]);
    },
    { passive: false },
  );
  connectOverview(picture);
}

// Describe the item at the pointer in a tip, and highlight it if it is a message.
function hover(picture, tip, x, y) {
  const { painter, trial, chosen } = picture;
  const time = picture.view.axis.back(picture.view.left + (x - painter.layout.gutter) / picture.view.scale);
  const what = painter.find(x, y);
  chosen.cursor = x > painter.layout.gutter ? time : undefined;
  chosen.hover = what?.message;
  tip.hidden = !what;
  if (what) {
    const [first, ...rest] = tipFor(trial, what, time);
    tip.replaceChildren(make("b", {}, first), ...rest.filter(Boolean).map((text) => make("div", {}, text)));
    const right = x > picture.width * 0.6;
    tip.style.left = right ? "" : `${x + 14}px`;
    tip.style.right = right ? `${picture.width - x + 14}px` : "";
    tip.style.top = `${y + 14}px`;
  }
  picture.redraw();
}

function connectOverview(picture) {
  const overview = byId("overview");
  const go = (event) => {
    const { axis, scale } = picture.view;
    const place = axis.first + (event.offsetX / picture.width) * (axis.last - axis.first);
    picture.view.left = place - picture.room / scale / 2;
    picture.limit();
    picture.redraw();
  };
  overview.addEventListener("pointerdown", (event) => {
    overview.setPointerCapture(event.pointerId);
    go(event);
  });
  overview.addEventListener("pointermove", (event) => event.buttons && go(event));
}

async function start() {
  const trial = prepare(JSON.parse(await unpacked("data")));
  fillHelp(trial);
  const picture = new Picture(trial);
  showHead(trial, (alarm) => {
    picture.toAlarm(alarm);
    picture.canvas.focus({ preventScroll: true });
  });
  connectTools(picture);
  connectSearch(picture);
  connectKeys(picture);
  connectPointer(picture);
  picture.open();
  picture.setLogs(Boolean(trial.fields?.log?.indices.length)); // resizes, too: the header has its height now
  if (trial.groups.length && !trial.walk && picture.painter.layout.lane < LANE.roomy) picture.setLogs(false);
  picture.open();
  if (!location.hash) picture.scrollToLane(answeringServer(trial) ?? serverOfCause(trial));
  connectAddress(picture);
  picture.drawNow();
  picture.drawn = performance.now(); // ms since the page was asked for
  return picture;
}

globalThis.ready = start(); // resolves to the picture when the page is drawn, for scripts that control the page
