// The view of the trial: its time range, its filters and the selected item. Draw at most once for each frame of the screen.

class Picture {
  constructor(trial) {
    this.trial = trial;
    // message, mark, story, check, alarm, server, time, and the cursor's time; hover: a message; moment: the time of the
    // roles, fields and logs that are shown
    this.chosen = { moment: trial.failed ?? trial.end };
    this.selected = null; // the last argument of `choose`
    this.onDraw = () => {};
    this.filter = { kinds: new Set(KINDS.filter((kind) => !ROUTINE.includes(kind))), servers: new Set(), term: 0 };
    if (trial.walk && !trial.groups.length) this.filter.kinds.add("repeat"); // no server polls, and a retry may be the cause
    const isAboutKey = markedTrack(trial) || trial.suspects.length > 0 || trial.history?.verdict === "illegal";
    this.filter.oneKey = Boolean(trial.hasCallsOfKey && isAboutKey && trial.message);
    this.view = { left: 0, scale: 1, axis: trueTime(trial) };
    this.canvas = byId("picture");
    this.painter = new Painter(this.canvas, trial);
    this.theme = readTheme();
    connectGroups(this);
    this.applyFilter();
    this.resize();
    this.fitAll();
    window.addEventListener("resize", () => this.resize());
    for (const query of ["(prefers-color-scheme: dark)", "(prefers-contrast: more)"]) {
      matchMedia(query).addEventListener("change", () => this.rethink());
    }
  }

  // --- drawing ---

  redraw() {
    if (this.waiting) return;
    this.waiting = requestAnimationFrame(() => {
      this.waiting = 0;
      this.drawNow();
    });
  }

  drawNow() {
    this.painter.draw(this.view, this.theme, this.chosen);
    drawWindow(
      byId("overview"),
      this.small,
      this.view.axis,
      this.view,
      this.theme,
      this.width,
      this.room / this.view.scale,
    );
    this.onDraw();
  }

  // The browser has changed its colour scheme.
  rethink() {
    this.theme = readTheme();
    this.resize();
  }

  resize() {
    const width = Math.max(240, byId("drawing").clientWidth);
    const before = this.room;
    this.width = width;
    this.remakeOverview();
    const layout = this.fitIntoWindow();
    this.room = width - layout.gutter; // px of the axis that are seen
    if (before) this.view.scale *= this.room / before;
    this.painter.resize(layout);
    placeGroupButtons(this.painter);
    this.redraw();
  }

  // Return a layout with which the lanes and the logs are in the window together. The explanation stands above them if
  // that leaves room enough, and otherwise beside them.
  fitIntoWindow() {
    const { trial, width } = this;
    const below = byId("overview").offsetHeight + logsHeight(trial);
    const room = () => Math.floor(window.innerHeight - byId("drawing").offsetTop - below) - 1;
    document.querySelector("header").append(byId("explanation"));
    const isNarrow = byId("side").offsetLeft === byId("drawing").offsetLeft; // then the page scrolls in any case
    if (isNarrow) return layOut(trial, width, room(), LANE.roomy);
    if (layOut(trial, width, room()).lane < LANE.roomy) byId("side").prepend(byId("explanation"));
    return layOut(trial, width, room());
  }

  remakeOverview() {
    this.small = drawOverview(byId("overview"), this.trial, this.view.axis, this.theme, this.width);
  }

  // --- moving ---

  // Show the axis from one place to another.
  show(from, to) {
    this.view.scale = this.room / Math.max(to - from, 1e-6);
    this.view.left = from;
    this.limit();
    this.redraw();
  }

  showTimes(from, to) {
    this.show(this.view.axis.of(from), this.view.axis.of(to));
  }

  limit() {
    const { axis } = this.view;
    const most = axis.step ? 200 : 20; // px for a step or for a us
    this.view.scale = Math.min(most, Math.max(this.room / (axis.last - axis.first), this.view.scale));
    const shown = this.room / this.view.scale;
    const room = shown * 0.25; // beyond the end, for labels
    this.view.left = Math.max(
      axis.first,
      Math.min(this.view.left, axis.last - shown + (shown < axis.last - axis.first ? room : 0)),
    );
  }

  pan(pixels) {
    this.view.left += pixels / this.view.scale;
    this.limit();
    this.redraw();
  }

  // Zoom, and let the place at x px stay where it is.
  zoom(factor, x = this.painter.layout.gutter + this.room / 2) {
    const offset = x - this.painter.layout.gutter;
    const place = this.view.left + offset / this.view.scale;
    this.view.scale *= factor;
    this.limit();
    this.view.left = place - offset / this.view.scale;
    this.limit();
    this.redraw();
  }

  fitAll() {
    this.show(this.view.axis.first, this.view.axis.last);
  }

  get times() {
    const { axis, left, scale } = this.view;
    return [axis.back(left), axis.back(left + this.room / scale)];
  }

  // Show the period from the first to the last of some times, with a margin of at least `least` us.
  showAround(times, least) {
    const [first, last] = [Math.min(...times), Math.max(...times)];
    const margin = Math.max((last - first) * 0.2, least);
    this.showTimes(first - margin, last + margin * 1.5);
  }

  // Choose the first view. Later failures may follow from a broken rule of the paper, so that comes first.
  open() {
    const { trial } = this;
    const rule = trial.alarms.findIndex((alarm) => alarm.kind === "paper");
    if (rule >= 0) {
      this.showBefore(trial.alarms[rule].time);
      this.choose({ alarm: rule });
      this.toCause();
    } else if (trial.suspects.length) this.toSuspects();
    else {
      this.toFailure();
      this.toCause();
    }
    this.include(timesOfCause(trial));
  }

  // Widen the view so that it has some times.
  include(times) {
    const [from, to] = this.times;
    const [first, last] = [Math.min(from, ...times), Math.max(to, ...times)];
    const margin = (last - first) * 0.05;
    if (first < from || last > to) this.showTimes(first < from ? first - margin : from, last > to ? last + margin : to);
  }

  // Scroll the page if a server's lane is below the window, as among several open groups.
  scrollToLane(server) {
    if (server === undefined || !this.trial.groups.length) return;
    const bottom = this.canvas.getBoundingClientRect().top + this.painter.laneY(server) + this.painter.layout.lane / 2;
    if (bottom > window.innerHeight) window.scrollBy(0, Math.ceil(bottom - window.innerHeight));
  }

  // Show the operations that conflict, or the one that hangs.
  toSuspects() {
    const { suspects, order } = this.trial;
    const before = suspects.every(({ isCandidate }) => isCandidate) ? order.slice(-1) : []; // which they cannot follow
    this.choose({ operation: suspects[0].i });
    this.showAround([...suspects, ...before].flatMap(({ called, returned }) => [called, returned]), 1000);
  }

  // Show the events of the likely cause. If the selected moment lies elsewhere, select the end of these events.
  toCause() {
    const [begin, end] = this.trial.cause_period ?? [];
    if (begin === undefined || end < this.trial.begin) return;
    this.showAround([begin, end], end - begin > 1000 ? 10000 : 150000);
    this.include(timesOfCause(this.trial));
    const [from, to] = this.times;
    if (this.chosen.moment < from || this.chosen.moment > to) this.choose({ server: serverOfCause(this.trial), time: end });
  }

  toFailure() {
    this.showBefore(this.trial.failed ?? this.trial.alarms[0]?.time);
    const running = this.trial.checks.indexOf(lastCheck(this.trial));
    this.choose(firstToSee(this.trial) ?? (running < 0 ? null : { check: running }));
  }

  // Show a time at the right, with the last two elections before it. If no server is leader then, show all elections
  // since there was one. Include the beginning of the check that failed. Without a time, show all of the trial.
  showBefore(end) {
    const { trial } = this;
    if (end === undefined || end === null) return this.fitAll();
    const elections = trial.elections.filter((e) => e.time < end && !isFolded(trial, e.server)).sort((a, b) => a.time - b.time);
    const terms = [...new Set(elections.map((e) => e.term))].slice(-2);
    const leads = trial.stretches.filter(([server, begin, , role]) => role === "leader" && begin < end && !isFolded(trial, server));
    const isLed = leads.some(([server]) => {
      const now = serverAt(trial, server, end - 1);
      return now.role === "leader" && !now.cut && !isInMinority(trial, server, now.apart);
    });
    const vain = isLed ? Infinity : leads.reduce((latest, [, begin]) => Math.max(latest, begin), -1); // from then on
    const first = elections.find((e) => e.time > vain || terms.includes(e.term))?.time ?? Math.max(trial.begin, end - 2e6);
    const check = lastCheck(trial);
    const begin = Math.min(first, end - 5000, check?.begin ?? end);
    const soon = Math.min(trial.end, end + (end - begin));
    const alarms = trial.alarms.map((alarm) => alarm.time).filter((time) => time > begin && time <= soon);
    const last = Math.max(end, ...alarms);
    const margin = (last - begin) * 0.06;
    this.showTimes(begin - margin, last + margin * 3);
  }

  // An alarm and the events that it names, near enough to tell them apart.
  toAlarm(i) {
    const alarm = this.trial.alarms[i];
    const operations = alarm.kind === "history" ? this.trial.suspects : [];
    this.choose({ alarm: i });
    this.showAround([alarm.time, ...alarm.shows.map(({ time }) => time), ...operations.map(({ called }) => called)], 5000);
  }

  zoomToChosen() {
    const { trial, chosen } = this;
    const m = trial.messages;
    const operation = trial.operations[chosen.operation];
    const check = trial.checks[chosen.check];
    if (operation) this.showAround([operation.called, operation.returned], 500);
    else if (check) this.showAround([check.begin, check.end], 500);
    else if (chosen.message !== undefined) this.showAround([m.sent[chosen.message], m.endOf[chosen.message]], 500);
    else this.showAround([chosen.moment], 20000);
  }

  // Bring a time into view, if it is not.
  reveal(time) {
    const place = this.view.axis.of(time);
    const shown = this.room / this.view.scale;
    if (place < this.view.left || place > this.view.left + shown) {
      this.view.left = place - shown / 2;
      this.limit();
    }
    this.redraw();
  }

  setSteps(on) {
    const middle = this.view.axis.back(this.view.left + this.room / this.view.scale / 2);
    const [from, to] = this.times;
    this.view.axis = on ? { ...equalSteps(this.trial), step: true } : trueTime(this.trial);
    placeMessages(this.trial, this.view.axis);
    this.remakeOverview();
    byId("steps").setAttribute("aria-pressed", String(on));
    if (on) {
      const place = this.view.axis.of(this.chosen.time ?? Math.min(this.trial.failed ?? middle, to));
      const shown = this.room / 14;
      const anchored =
        place <= this.view.axis.of(to) && place >= this.view.axis.of(from) ? place : this.view.axis.of(middle);
      return this.show(anchored - shown * 0.8, anchored + shown * 0.2);
    }
    return this.showTimes(from, to);
  }

  // --- filters ---

  applyFilter() {
    const m = this.trial.messages;
    const { kinds, servers, term, oneKey } = this.filter;
    for (let i = 0; i < m.count; i++) {
      const ofServers = !servers.size || servers.has(m.server[i]) || servers.has(m.to[i]);
      const isWanted = ofServers && (!term || m.term[i] === term) && !(oneKey && m.isOfOtherKey[i]);
      const isOfKind = kinds.has(KINDS[m.kindOf[i]]) || (m.kind[i] === "heartbeat" && this.trial.neverHidden.has(i));
      m.shown[i] = isWanted && isOfKind && !isFoldedAway(this.trial, i);
      m.isTick[i] = isWanted && !m.shown[i] && m.kind[i] === "repeat";
    }
    filterOperations(this.trial, oneKey);
    filterTracks(this.trial, oneKey);
    if (this.view.axis.step) this.setSteps(true);
    placeMessages(this.trial, this.view.axis);
    this.redraw();
  }

  toggle(set, value) {
    if (!set.delete(value)) set.add(value);
    this.applyFilter();
    this.showFilter();
  }

  toggleOneKey() {
    this.filter.oneKey = !this.filter.oneKey;
    if (this.filter.oneKey && this.isHiddenByKey(this.chosen)) this.choose(null);
    this.applyFilter();
    this.showFilter();
    this.resize(); // other clients have rows now
  }

  isHiddenByKey({ operation }) {
    const { operations, suspects, key } = this.trial;
    return operation !== undefined && operations[operation].key !== key && !suspects.includes(operations[operation]);
  }

  showFilter() {
    byId("one-key").setAttribute("aria-pressed", String(this.filter.oneKey));
    byId("term").value = String(this.filter.term);
    for (const button of document.querySelectorAll("[data-kind]"))
      button.setAttribute("aria-pressed", String(this.filter.kinds.has(button.dataset.kind)));
    for (const button of document.querySelectorAll("[data-server]"))
      button.setAttribute("aria-pressed", String(this.filter.servers.has(Number(button.dataset.server))));
  }

  // --- groups ---

  setOpen(group, isOpen) {
    if (!group || group.isOpen === isOpen) return;
    group.isOpen = isOpen;
    if (this.chosen.message !== undefined && isFoldedAway(this.trial, this.chosen.message)) this.choose(null);
    this.applyFilter();
    this.resize();
  }

  // Open or fold a group, and show its details.
  toggleGroup(group, time = this.chosen.moment) {
    if (!group) return;
    this.setOpen(group, !group.isOpen);
    this.choose({ group: group.index, server: group.servers[0], time });
  }

  // Select the item at a point. A folded group opens.
  click(x, y) {
    const what = this.painter.find(x, y);
    if (what?.group === undefined) this.choose(what);
    else this.toggleGroup(this.trial.groups[what.group], what.time);
  }

  // --- marking ---

  // Select an item that Painter.find returned, a moment {time}, or nothing for null. All panels then show its time.
  choose(what) {
    const { trial } = this;
    if (what && this.filter.oneKey && this.isHiddenByKey(what)) this.toggleOneKey();
    for (const hidden of what ? serversToShow(trial, what) : []) this.setOpen(trial.groupOf[hidden], true);
    this.selected = what;
    this.chosen = { ...what, server: what?.server ?? this.chosen.server, cursor: this.chosen.cursor, moment: this.chosen.moment };
    if (!what) this.fillPanel([make("p", { class: "quiet" }, "Nothing is marked. Click an arrow, a mark or a lane.")]);
    else {
      const details = this.locate(what);
      const server = this.serverWithFields(what);
      const show = (found) => this.choose(found);
      const fields = trial.fields && server !== undefined ? fieldDetails(trial, { server, time: this.chosen.moment }, show) : [];
      this.fillPanel([...details, ...fields]);
      fillLogs(trial, this.chosen, show);
      this.reveal(this.chosen.moment);
    }
    this.redraw();
  }

  // Select an item from a link in the panel. An operation may be far too short to be seen at the current scale.
  follow(what) {
    this.choose(what);
    if (what.operation !== undefined) this.zoomToChosen();
  }

  // Set the time, the moment and the server of a selected item, and return its details.
  locate(what) {
    const { trial, chosen } = this;
    const { messages: m, marks } = trial;
    const show = (found) => this.follow(found);
    const at = (time, moment = time) => Object.assign(chosen, { time, moment: Math.round(moment) });
    if (what.message !== undefined) {
      const i = what.message;
      if (chosen.server !== m.server[i] && chosen.server !== m.to[i]) chosen.server = m.server[i];
      at(m.sent[i], chosen.server === m.to[i] && m.ended[i] !== NEVER ? m.ended[i] : m.sent[i]);
      return messageDetails(trial, i, (of, by) => this.step(of, by), show);
    }
    if (what.mark !== undefined) {
      at(marks.time[what.mark]);
      chosen.server = marks.server[what.mark];
      return markDetails(trial, what.mark);
    }
    if (what.operation !== undefined) {
      const operation = trial.operations[what.operation];
      at(operation.called, operation.returned);
      chosen.server = m.to[answerTo(trial, operation)];
      return operationDetails(trial, operation, this);
    }
    if (what.check !== undefined) {
      const check = trial.checks[what.check];
      at(check.end);
      return [...checkDetails(check), ...(check.verdict === "unfinished" ? threadsOf(trial) : [])];
    }
    if (what.story !== undefined) {
      at(trial.story[what.story][1]);
      return storyDetails(trial, what.story);
    }
    if (what.alarm !== undefined) {
      at(trial.alarms[what.alarm].time);
      return alarmDetails(trial, what.alarm, show);
    }
    at(Math.round(what.time));
    if (what.track !== undefined) return trackDetails(trial, { ...what, time: chosen.time }, show);
    if (what.group !== undefined) return groupDetails(trial, trial.groups[what.group], chosen.time, show);
    if (what.server === undefined) return momentDetails(trial, chosen.time, show);
    this.setOpen(trial.groupOf[what.server], true);
    return serverDetails(trial, { ...what, time: chosen.time }, show);
  }

  // The server whose fields the panel adds to the details of an item, if there is one.
  serverWithFields(what) {
    if (what.alarm !== undefined) return what.server;
    return (what.message ?? what.mark ?? what.operation) === undefined ? undefined : this.chosen.server;
  }

  // Show details from their top, or from a marked entry. The keyboard's focus stays in the panel.
  fillPanel(details) {
    const panel = byId("panel");
    const hadFocus = panel.contains(document.activeElement);
    panel.replaceChildren(...details.filter(Boolean));
    panel.scrollTop = 0;
    const marked = panel.querySelector(".marked");
    if (marked) panel.scrollTop = marked.getBoundingClientRect().top - panel.getBoundingClientRect().top - 100;
    if (hadFocus) panel.focus({ preventScroll: true });
  }

  setLogs(on) {
    byId("logs").hidden = !on;
    byId("show-logs").setAttribute("aria-pressed", String(on));
    fillLogs(this.trial, this.chosen, (found) => this.choose(found));
    this.resize();
  }

  // The next (1) or previous (-1) message that a server sends or is sent.
  step(server, by) {
    const m = this.trial.messages;
    const now = this.chosen.message;
    const from = this.chosen.time ?? this.view.axis.back(this.view.left);
    let i = now !== undefined ? now + by : by > 0 ? atOrBefore(m.sent, from) + 1 : atOrBefore(m.sent, from);
    while (i >= 0 && i < m.count && !(m.shown[i] && (m.server[i] === server || m.to[i] === server))) i += by;
    if (i >= 0 && i < m.count) this.choose({ message: i, server });
  }

  // The next (1) or previous (-1) of the events that the filters show, and for which `isWanted` holds.
  stepEvent(by, isWanted = () => true) {
    const { trial, selected, chosen } = this;
    const isShown = (what) => trial.messages.shown[what.message] !== 0 && !(this.filter.oneKey && this.isHiddenByKey(what));
    this.lines ??= asText(trial);
    const lines = this.lines.filter(({ what }) => isWanted(what) && isShown(what));
    const now = lines.findIndex(({ what }) => what === selected);
    const from = chosen.time ?? this.times[0];
    const nearest = by > 0 ? lines.find(({ time }) => time > from) : lines.findLast(({ time }) => time < from);
    const next = now < 0 ? nearest : lines[now + by];
    if (next) this.choose(next.what);
  }

  nextAlarm() {
    const { alarms } = this.trial;
    if (!alarms.length) return;
    const rules = [...alarms.keys()].filter((i) => alarms[i].kind !== "failure");
    const order = rules.length ? rules : [...alarms.keys()];
    this.lastAlarm = order[(order.indexOf(this.lastAlarm) + 1) % order.length];
    this.toAlarm(this.lastAlarm);
  }

  chooseServer(by) {
    const lanes = laneServers(this.trial);
    const now = lanes.findLastIndex((first) => first <= this.chosen.server);
    const server = lanes.at(now < 0 ? Math.min(by, 0) : (now + by) % lanes.length);
    this.choose({
      server,
      group: isFolded(this.trial, server) ? this.trial.groupOf[server].index : undefined,
      time: this.chosen.moment,
    });
  }

  // --- searching ---

  search(query) {
    this.lines ??= asText(this.trial);
    this.matches = query.trim() ? this.lines.filter(matcher(this.trial, query)) : [];
    this.match = -1;
    byId("found").textContent = query.trim() ? `${this.matches.length} found` : "";
  }

  nextMatch(by) {
    if (!this.matches?.length) return;
    this.match = (this.match + by + this.matches.length) % this.matches.length;
    byId("found").textContent = `${this.match + 1} of ${this.matches.length}`;
    const { what } = this.matches[this.match];
    if (what.message !== undefined && !this.trial.messages.shown[what.message]) this.unfold(what.message);
    this.choose(what);
  }

  // Change the filters so that they show a message.
  unfold(i) {
    this.filter.kinds.add(KINDS[this.trial.messages.kindOf[i]]);
    this.filter.servers.clear();
    this.filter.term = 0;
    if (this.filter.oneKey && this.trial.messages.isOfOtherKey[i]) this.toggleOneKey();
    this.applyFilter();
    this.showFilter();
  }
}

// The failure, or else the first alarm; null if there is none.
function firstToSee({ alarms }) {
  const failure = alarms.findIndex((alarm) => alarm.kind === "failure");
  return alarms.length ? { alarm: Math.max(failure, 0) } : null;
}
