// Draw the trial on a canvas. `view` is the visible part, and `chosen` the selected item. This file changes neither.

const ROW = { flags: 22, axis: 20, story: 15, storyRows: 3, network: 12, gap: 8 };
const LANE = { least: 34, withGroups: 42, roomy: 52, most: 140 }; // px; a lower lane than `roomy` has crowded labels
const BAND = { unknown: 1, follower: 3, candidate: 7, leader: 9 }; // half of its height, by role
const DASHES = { vote: [6, 3], method2: [6, 3], other: [8, 3, 2, 3], echo: [3, 3] }; // by kind of message; the others are solid
const WIDTHS = { vote: 1.4, heartbeat: 0.8, snapshot: 3, method3: 2.4, other: 1.2, repeat: 0.8, client: 1, between: 2, held: 2.4, dropped: 1 };
const WIDTH = 1.6; // of the other kinds
const FONT = "system-ui, sans-serif";
const MOST_HEADS = 900; // messages in view, up to which arrows have heads
const MOST_DASHES = 400; // up to which lines are dashed and dotted, which takes most of the time
const MOST_LABELS = 80; // up to which they have labels
const BY_TEST = ["held", "echo", "dropped"]; // the kinds that have labels among any number of messages, in this order
const MOST_MARKED = 100; // Calls of an operation that are highlighted, beside its last one
const SLANT = 7; // px by which the arrow of a lost message bends, to tell it from others
const LONG_WAIT = 20000; // us, from which on a Call or a handler is drawn as a line

const APART = { applied: 8, accepted: 10, saved: 3, snapshot: 9, installed: 9 }; // px at least, between two marks
const PLACES = ["sent", "arrives", "replies", "returns"];

// Return the colours of the page, and patterns in these colours.
function readTheme() {
  const style = getComputedStyle(document.documentElement);
  const names = [
    "paper",
    "lane",
    "line",
    "ink",
    "muted",
    "faint",
    "follower",
    "candidate",
    "leader",
    "on-leader",
    "on-candidate",
    ...KINDS,
    "failure",
    "broken",
    "race",
    "on-alarm",
    "chosen",
    "shade",
    "term-lightness",
  ];
  const theme = Object.fromEntries(names.map((name) => [name, style.getPropertyValue(`--${name}`).trim()]));
  theme.hatch = stripes(theme.faint, null, 7, 1);
  theme.stripes = stripes(theme["on-candidate"], theme.candidate, 8, 1.2);
  return theme;
}

const alarmColour = (theme, kind) =>
  ({ failure: theme.failure, paper: theme.broken, race: theme.race, applied: theme.failure, history: theme.failure })[kind];

function stripes(colour, ground, size, width) {
  const tile = new OffscreenCanvas(size * 2, size * 2);
  const c = tile.getContext("2d");
  c.scale(2, 2);
  if (ground) {
    c.fillStyle = ground;
    c.fillRect(0, 0, size, size);
  }
  c.strokeStyle = colour;
  c.globalAlpha = ground ? 0.25 : 1;
  c.lineWidth = width;
  c.beginPath();
  for (const shift of [-size, 0, size]) {
    c.moveTo(shift - 1, size + 1);
    c.lineTo(shift + size + 1, -1);
  }
  c.stroke();
  const pattern = c.createPattern(tile, "repeat");
  pattern.setTransform(new DOMMatrix().scale(0.5));
  return pattern;
}

// Compute the positions of rows and lanes, for the canvas's width and the px of height that the window has for it.
function layOut(trial, width, room, leastLane = trial.groups.length ? LANE.withGroups : LANE.least) {
  const isNarrow = width < 460;
  const gutter = isNarrow ? 46 : trial.groups.length ? 128 : 104;
  const story = ROW.flags + ROW.axis;
  const checks = story + ROW.story * ROW.storyRows + ROW.gap;
  const network = checks + checksHeight(trial);
  const operations = network + ROW.network + ROW.gap;
  const tracks = operations + operationsHeight(trial);
  const top = tracks + tracksHeight(trial);
  const count = laneServers(trial).length;
  const fixed = top + HEADING * trial.groups.filter(({ isOpen }) => isOpen).length + ROW.gap;
  const lane = Math.max(leastLane, Math.min(LANE.most, Math.floor((room - fixed) / Math.max(1, count))));
  const middles = placeLanes(trial, top, lane);
  const height = fixed + lane * count;
  return { width, isNarrow, gutter, story, checks, network, operations, tracks, top, lane, middles, height };
}

// Compute the places of all messages on an axis. This is done once for each axis.
function placeMessages(trial, axis) {
  for (const name of PLACES) {
    trial.messages[`${name}At`] = Float64Array.from(trial.messages[name], (time) =>
      time === NEVER ? NEVER : axis.of(time),
    );
  }
}

class Painter {
  constructor(canvas, trial) {
    this.canvas = canvas;
    this.trial = trial;
    this.c = canvas.getContext("2d", { alpha: false });
    this.widths = new Map();
    this.inView = new Int32Array(trial.messages.count);
  }

  resize(layout) {
    this.layout = layout;
    const ratio = window.devicePixelRatio || 1;
    this.canvas.width = Math.round(layout.width * ratio);
    this.canvas.height = Math.round(layout.height * ratio);
    this.canvas.style.height = `${layout.height}px`;
    this.c.setTransform(ratio, 0, 0, ratio, 0, 0);
  }

  laneY(server) {
    return this.layout.middles[server];
  }

  x(time) {
    return this.layout.gutter + (this.view.axis.of(time) - this.view.left) * this.view.scale;
  }

  px(place) {
    return this.layout.gutter + (place - this.view.left) * this.view.scale;
  }

  textWidth(text) {
    const key = this.c.font + text;
    let width = this.widths.get(key);
    if (width === undefined) {
      if (this.widths.size > 5000) this.widths.clear();
      width = this.c.measureText(text).width;
      this.widths.set(key, width);
    }
    return width;
  }

  // The text, shortened to `room` px.
  fitted(text, room) {
    if (this.textWidth(text) <= room) return text;
    let letters = Math.floor((text.length * room) / this.textWidth(text)) - 1;
    while (letters >= 3 && this.c.measureText(`${text.slice(0, letters)}…`).width > room) letters--; // wide ones come first
    return letters < 3 ? "" : `${text.slice(0, letters)}…`;
  }

  draw(view, theme, chosen) {
    this.view = view;
    this.theme = theme;
    this.chosen = chosen;
    const { c, layout } = this;
    this.begin = view.axis.back(view.left);
    this.end = view.axis.back(view.left + (layout.width - layout.gutter) / view.scale);
    c.fillStyle = theme.paper;
    c.fillRect(0, 0, layout.width, layout.height);
    c.textBaseline = "middle";
    c.lineJoin = "round";
    c.save();
    c.beginPath();
    c.rect(layout.gutter, 0, layout.width - layout.gutter, layout.height);
    c.clip();
    this.taken = []; // boxes of text among the checks and the lanes
    this.words = []; // text to write there later, if its place is free
    this.names = []; // roles and terms, whose places are taken: [text, x, y, font, colour, ground]
    this.drawGround();
    drawChecks(this);
    this.drawNetwork();
    drawTracks(this);
    for (const server of laneServers(this.trial)) {
      if (isFolded(this.trial, server)) drawFoldedLane(this, this.trial.groupOf[server]);
      else this.drawLane(server);
    }
    if (this.trial.groups.length || this.trial.has_clients) drawRepeats(this);
    this.collect();
    for (const server of laneServers(this.trial)) if (!isFolded(this.trial, server)) drawStalls(this, server);
    this.drawWaits();
    this.drawMessages();
    for (const server of this.trial.lanes.keys()) if (!isFolded(this.trial, server)) this.drawMarks(server);
    drawOperations(this);
    this.drawAlarms();
    this.drawNames();
    this.drawChosen();
    this.drawLabels();
    this.drawStory();
    this.drawAxis();
    this.drawFlags();
    this.drawCursor();
    c.restore();
    this.drawGutter();
  }

  // --- lanes ---

  drawGround() {
    const { c, layout, theme, trial } = this;
    c.fillStyle = theme.lane;
    for (const server of laneServers(trial)) {
      c.fillRect(layout.gutter, this.laneY(server) - layout.lane / 2 + 2, layout.width, layout.lane - 4);
    }
    const over = this.x(trial.failed ?? trial.end);
    c.fillStyle = theme.shade;
    if (over < layout.width) c.fillRect(over, layout.story, layout.width - over, layout.height);
  }

  drawNetwork() {
    const { c, layout, theme } = this;
    c.font = `10px ${FONT}`;
    for (const [begin, end, words, reliable] of this.trial.modes) {
      if (end < this.begin || begin > this.end) continue;
      const x = Math.max(this.x(begin), layout.gutter);
      const w = Math.min(this.x(end), layout.width) - x;
      c.fillStyle = reliable ? theme.lane : theme.hatch;
      c.fillRect(x, layout.network, w, ROW.network);
      c.fillStyle = theme.muted;
      const text = this.fitted(words, w - 8);
      if (!reliable && text) {
        c.fillStyle = theme.paper;
        c.fillRect(x + 2, layout.network, this.textWidth(text) + 6, ROW.network);
        c.fillStyle = theme.ink;
      }
      c.fillText(text, x + 5, layout.network + ROW.network / 2 + 0.5);
    }
  }

  drawLane(server) {
    const { c, theme, layout } = this;
    const lane = this.trial.lanes[server];
    const y = this.laneY(server);
    const top = y - layout.lane / 2 + 2;
    const visible = ([, begin, end]) => end >= this.begin && begin <= this.end;
    c.font = `10px ${FONT}`;
    for (const [, begin, end] of lane.cut.filter(visible)) this.drawRestriction(begin, end, top, "disconnected");
    for (const [, begin, end, others] of lane.apart.filter(visible)) {
      this.drawRestriction(begin, end, top, describeApart(others), isInMinority(this.trial, server, others));
    }
    if (isClients(this.trial, server)) {
      for (const [k, period] of this.trial.barred.filter(visible).entries()) {
        const row = k % Math.floor((layout.lane - 4) / 12);
        this.addLaneWord(describeBarred(period), this.x(period[1]), this.x(period[2]), top + 7 + 12 * row);
      }
    }
    if (!this.trial.isRaft) {
      c.fillStyle = theme.follower;
      c.fillRect(this.x(this.trial.begin), y - 1, this.x(this.trial.end) - this.x(this.trial.begin), 2);
    }
    for (const stretch of lane.stretches) if (visible(stretch)) this.drawStretch(stretch, y);
    for (const [, begin, end] of lane.down.filter(visible)) this.drawGap(begin, end, y, top);
  }

  // Name a period in which the network restricts a server. The lane is hatched if the server is left without a majority.
  drawRestriction(begin, end, top, words, isCutOff = true) {
    const { c, theme, layout } = this;
    const [x, right] = [this.x(begin), this.x(end)];
    c.fillStyle = theme.hatch;
    c.fillRect(x, top, right - x, isCutOff ? layout.lane - 4 : 4);
    this.addLaneWord(words, x, right, top + 7);
  }

  // Write a word at the top of a lane later, if it fits between x and `right` and covers no printed line.
  addLaneWord(word, x, right, y) {
    this.c.font = `10px ${FONT}`;
    const left = Math.max(x, this.layout.gutter) + 4;
    if (Math.min(right, this.layout.width) - left >= this.textWidth(word) + 6) this.words.push([word, left, y]);
  }

  drawGap(begin, end, y, top, word = "crashed") {
    const { c, theme, layout } = this;
    const x = this.x(begin);
    const right = this.x(end);
    c.fillStyle = theme.paper;
    c.fillRect(x, top - 2, right - x, layout.lane);
    c.strokeStyle = theme.muted;
    c.lineWidth = 1;
    c.setLineDash([1, 5]);
    line(c, x, y, right, y);
    c.setLineDash([]);
    c.lineWidth = 2;
    c.strokeStyle = theme.ink;
    cross(c, x, y, 4);
    const brief = right - x < this.textWidth(word) + 12;
    this.addLaneWord(brief ? `${word}, started again` : word, x + 2, brief ? layout.width : right, top + 7);
  }

  // Draw a role as a band, with the first of the `words` that fits.
  drawStretch(stretch, y, words = roleWords(this.trial, stretch)) {
    const [, begin, end, role, term] = stretch;
    const { c, theme, layout } = this;
    const from = this.x(begin);
    const x = Math.max(from, layout.gutter - 5);
    const right = Math.min(this.x(end), layout.width + 5);
    const half = BAND[role];
    if (role === "unknown") {
      c.strokeStyle = theme.muted;
      c.lineWidth = 1.5;
      c.setLineDash([2, 4]);
      line(c, x, y, right, y);
      c.setLineDash([]);
    } else {
      c.fillStyle = role === "candidate" ? theme.stripes : theme[role];
      c.fillRect(x, y - half, Math.max(right - x, 1), half * 2);
      if (role === "candidate") {
        c.strokeStyle = theme["on-candidate"];
        c.lineWidth = 0.8;
        c.strokeRect(x + 0.5, y - half + 0.5, Math.max(right - x - 1, 0.5), half * 2 - 1);
      }
    }
    if (!term) return;
    const inside = role === "leader" || role === "candidate";
    c.font = `${inside ? "600 " : ""}11px ${FONT}`;
    const left = Math.max(from, layout.gutter) + 5;
    const word = (inside ? words : words.slice(-2)).find((w) => this.textWidth(w) <= right - left - 3);
    if (!word) return;
    const [colour, ground] = inside ? [theme[`on-${role}`], theme[role]] : [theme.muted, theme.lane];
    this.names.push([word, left, inside ? y + 0.5 : y - 10, c.font, colour, ground]);
    this.taken.push([left, y - 15, left + this.textWidth(word), y + 9]);
  }

  // Write roles and terms over the lines of messages.
  drawNames() {
    const { c } = this;
    for (const [text, x, y, font, colour, ground] of this.names) {
      c.font = font;
      c.fillStyle = ground;
      c.fillRect(x - 2, y - 6, this.textWidth(text) + 4, 12);
      c.fillStyle = colour;
      c.fillText(text, x, y);
    }
  }

  // --- messages ---

  // Find the messages in view.
  collect() {
    this.seen = 0;
    eachMessage(this.trial.messages, this.begin, this.end, (i) => {
      this.inView[this.seen++] = i;
    });
  }

  // The ends of a message: of the request [x, y, x, y], and of the reply, or null.
  ends(i) {
    const m = this.trial.messages;
    const down = m.to[i] >= m.server[i] ? 1 : -1;
    const y0 = this.laneY(m.server[i]) + 9 * down;
    const self = m.to[i] === m.server[i];
    const y1 = self ? y0 + 12 : this.laneY(m.to[i]) - 9 * down;
    const reached = m.reached[i] !== NEVER;
    const far = reached ? y1 : y0 + (y1 - y0) * 0.4;
    const x0 = this.px(m.sentAt[i]);
    const x1 = this.px(m.arrivesAt[i]);
    const request = [x0, y0, reached ? x1 : Math.max(x1, x0 + SLANT), far];
    if (m.repliesAt[i] === NEVER) return [request, null];
    const lostAt = detentionOf(this.trial, i, true)?.how === "held" ? this.px(m.returnsAt[i]) : x1;
    if (m.isLost[i]) return [request, [x1, y1, Math.max(lostAt, x1 + SLANT), y1 + (y0 - y1) * 0.4]];
    return [request, [this.px(m.repliesAt[i]), y1, this.px(m.returnsAt[i]), y0]];
  }

  drawMessages() {
    const { c, theme } = this;
    const kinds = this.shapes();
    const crowd = this.seen > 4000 ? 0.35 : this.seen > 1000 ? 0.55 : 1;
    const dashed = this.seen <= MOST_DASHES;
    const quiet = this.chosen.operation !== undefined ? 0.3 : this.chosen.message !== undefined ? 0.5 : 1;
    KINDS.forEach((kind, index) => {
      c.globalAlpha = crowd * (BY_TEST.includes(kind) ? 0.8 : quiet) * (kind === "client" && this.seen > MOST_LABELS ? 0.5 : 1);
      const { requests, replies, heads, open, losses } = kinds[index];
      c.strokeStyle = c.fillStyle = theme[kind];
      strokeEach(c, requests, WIDTHS[kind] ?? WIDTH, (dashed && DASHES[kind]) || []);
      strokeEach(c, replies, kind === "held" ? WIDTHS.held : dashed ? 1.2 : 0.6, dashed ? [1.5, 2.5] : []);
      c.fill(heads);
      c.fillStyle = theme.paper;
      c.fill(open);
      c.stroke(open);
      c.lineWidth = 1.6;
      c.stroke(losses);
    });
    c.globalAlpha = 1;
  }

  // The shapes of the messages in view, by kind: lines, and signs at their ends unless there are too many messages.
  shapes() {
    const m = this.trial.messages;
    const signs = this.seen <= MOST_HEADS;
    const made = () => ({ requests: [], replies: [], heads: new Path2D(), open: new Path2D(), losses: new Path2D() });
    const kinds = KINDS.map(made);
    const last = new Int32Array(this.trial.servers * this.trial.servers * KINDS.length).fill(-1e9);
    for (let k = 0; k < this.seen; k++) {
      const i = this.inView[k];
      const shape = kinds[m.kindOf[i]];
      const [request, reply] = this.ends(i);
      const pair = (m.server[i] * this.trial.servers + m.to[i]) * KINDS.length + m.kindOf[i];
      const column = Math.round(request[0]);
      if (column - last[pair] < 2 && request[2] - request[0] < 1 && !signs) continue; // the one before hides it
      last[pair] = column;
      shape.requests.push(request);
      const apart = reply && (Math.abs(reply[2] - request[0]) > 4 || m.isLost[i]);
      if (apart) shape.replies.push(reply);
      if (signs) this.addSigns(shape, i, request, reply, apart);
    }
    return kinds;
  }

  addSigns({ heads, open, losses }, i, request, reply, apart) {
    const m = this.trial.messages;
    if (m.reached[i] !== NEVER) headInto(heads, request, 6);
    if (m.isLost[i]) {
      const [, , x, y] = reply ?? request;
      crossInto(losses, x, y, 3.5);
    } else if (reply && KINDS[m.kindOf[i]] === "vote") {
      dotInto(m.isYes[i] ? heads : open, reply[2], reply[3], 3);
    } else if (apart) {
      headInto(open, reply, 5);
    }
  }

  // Draw long Calls as thin lines below the caller's band, with a row for each peer, and long handlers as lines above
  // their server's band.
  drawWaits() {
    const { c, theme, trial } = this;
    const m = trial.messages;
    const calls = new Path2D();
    const handlers = new Path2D();
    const words = [];
    for (let k = 0; k < this.seen; k++) {
      const i = this.inView[k];
      if (m.returns[i] - m.sent[i] > LONG_WAIT) segment(calls, this.waitOf(i));
      if (m.began[i] === NEVER) continue;
      const ended = m.ended[i] === NEVER ? trial.end : m.ended[i];
      if (ended - m.began[i] <= LONG_WAIT) continue;
      const y = this.laneY(m.to[i]) - 13 - 2.5 * this.waitRow(i, m.server[i]);
      const ends = [this.x(m.began[i]), y, this.x(ended), y];
      segment(handlers, ends);
      const took = `${m.ended[i] === NEVER ? "not answered for" : "answered after"} ${seconds(ended - m.began[i], 1)}`;
      words.push([ends, `${methodOf(trial, i)} from ${briefSender(trial, i)}: ${took}`]);
    }
    c.lineWidth = 1;
    c.strokeStyle = theme.line;
    c.stroke(calls);
    c.lineWidth = 2;
    c.strokeStyle = c.fillStyle = theme.race;
    c.stroke(handlers);
    c.font = `10px ${FONT}`;
    for (const [[x0, y, x1], text] of words) {
      const left = Math.max(x0, this.layout.gutter + 4);
      if (left + this.textWidth(text) < Math.min(x1, this.layout.width)) this.putText(text, left, y - 8);
    }
  }

  // The row for the wait of a message with this peer: the peer's index in its group. All strangers share the first row.
  waitRow(i, peer) {
    return isInside(this.trial, i) ? peer - (this.trial.groupOf[peer]?.servers[0] ?? 0) : 0;
  }

  // The line of a Call that waits.
  waitOf(i) {
    const m = this.trial.messages;
    const y = this.laneY(m.server[i]) + 13 + 2.5 * this.waitRow(i, m.to[i]);
    return [this.px(m.sentAt[i]), y, this.px(m.returnsAt[i]), y];
  }

  // Write the labels of a request and its reply at the beginning of their lines, or a little further along.
  putLabels(i) {
    const m = this.trial.messages;
    const [request, reply] = this.ends(i);
    this.c.fillStyle = this.theme[ROUTINE.includes(m.kind[i]) ? "muted" : KINDS[m.kindOf[i]]];
    for (const [place, ends] of [
      [m.label[i], request],
      [m.answer[i], reply],
    ]) {
      if (!ends) continue;
      const [x0, y0, x1, y1] = ends;
      const length = Math.abs(y1 - y0);
      const isRequestOfClient = ends === request && isClients(this.trial, m.server[i]);
      const sender = isRequestOfClient ? `${m.kind[i] === "echo" ? "echo of " : ""}${senderOf(this.trial, i)}: ` : "";
      const detention = detentionOf(this.trial, i, ends === reply);
      const text = `${detentionLabel(detention)}${sender}${this.trial.texts[place]}`;
      const isCut = detention && x0 < this.layout.gutter && x1 > this.layout.gutter; // it was held before the view begins
      const hidden = isCut ? (length * (this.layout.gutter - x0)) / (x1 - x0) : 0;
      const along = (isCut ? [0, 11, 22] : [9, 20, 31]).map((d) => hidden + d).filter((d) => d < length);
      along.some((d) => {
        const x = x0 + ((x1 - x0) * d) / length;
        const beyond = x < this.layout.width && x + 5 + this.textWidth(text) > this.layout.width;
        return this.putText(text, beyond ? x - 5 - this.textWidth(text) : x + 5, y0 + Math.sign(y1 - y0) * d);
      });
    }
  }

  // Write text if its place is free, and return whether it was. Without a `ground`, the text covers nothing.
  putText(text, x, y, ground = this.theme.lane) {
    const w = this.textWidth(text);
    const box = [x - 1, y - 6, x + w + 1, y + 6];
    if (!text || this.taken.some((t) => t[0] < box[2] && t[2] > box[0] && t[1] < box[3] && t[3] > box[1]))
      return false;
    this.taken.push(box);
    const colour = this.c.fillStyle;
    this.c.fillStyle = ground ?? "transparent";
    this.c.fillRect(box[0], box[1], w + 2, 12);
    this.c.fillStyle = colour;
    this.c.fillText(text, x, y);
    return true;
  }

  // Write the labels of messages where there is room. The messages of the cause and the selected ones come first, then
  // those that the test has disturbed, and then those between groups.
  drawLabels() {
    const { chosen } = this;
    this.c.font = `10px ${FONT}`;
    this.c.fillStyle = this.theme.muted;
    this.words.forEach((word) => this.putText(...word));
    const isNews = (i) => chosen.operation === undefined || this.trial.messages.kind[i] !== "repeat";
    const marked = this.marked().filter(isNews).toReversed(); // the last Call of an operation has its answer
    const labelled = new Set([...this.messagesOfCause(), ...marked]);
    if (chosen.hover !== undefined) labelled.add(chosen.hover);
    for (const kind of BY_TEST) {
      const ofKind = this.inView.subarray(0, this.seen).filter((i) => this.trial.messages.kind[i] === kind);
      for (const i of ofKind.subarray(0, MOST_LABELS)) labelled.add(i);
    }
    const all = this.seen <= MOST_LABELS && chosen.operation === undefined ? this.inView.subarray(0, this.seen) : [];
    for (const i of [...all.filter((i) => this.trial.messages.kind[i] === "between"), ...all]) labelled.add(i);
    for (const i of labelled) this.putLabels(i);
  }

  messagesOfCause() {
    return this.trial.messagesOfCause.filter((i) => this.trial.messages.shown[i]);
  }

  // The selected message, the Calls of the selected operation, or the messages that the selected alarm names.
  marked() {
    const { message, operation, alarm } = this.chosen;
    const m = this.trial.messages;
    if (message !== undefined) return [message];
    if (operation !== undefined) {
      const { calls } = this.trial.operations[operation];
      const inView = calls.filter((i) => m.sent[i] <= this.end && m.endOf[i] >= this.begin);
      return inView.filter((_, k) => k < MOST_MARKED || k === inView.length - 1);
    }
    return (this.trial.alarms[alarm]?.shows ?? [])
      .map(({ n }) => this.trial.at.get(n)?.message)
      .filter((i) => i !== undefined);
  }

  // --- what servers do ---

  drawMarks(server) {
    const { c, theme, trial, layout } = this;
    const k = trial.marks;
    const y = this.laneY(server);
    const of = trial.lanes[server].marks;
    const beads = new Path2D();
    const squares = new Path2D();
    const starts = new Path2D();
    const prints = new Path2D();
    const saves = new Path2D();
    const last = {};
    const named = [];
    let free = -Infinity; // up to where there is text already
    c.font = `10px ${FONT}`;
    const first = firstAt(of, k.time, this.begin);
    for (let j = first; j < of.length && k.time[of[j]] <= this.end; j++) {
      const i = of[j];
      const kind = k.kind[i];
      const x = this.x(k.time[i]);
      if (kind === "stalled") continue; // it has a bar
      if (x - (last[kind] ?? -99) < (APART[kind] ?? 1)) continue; // it would be drawn over the one before
      last[kind] = x;
      if (kind === "applied") {
        dotInto(beads, x, y + 6.5, 2);
        if ((of.length < 500 && !trial.groups.length) || this.view.scale * 1e6 > 3000) named.push([x, i]);
      } else if (kind === "saved") segment(saves, [x, y + 9, x, y + 12]);
      else if (kind === "accepted") triangleInto(starts, x, y - 13, 4);
      else if (kind === "snapshot" || kind === "installed") squares.rect(x - 3, y + 3.5, 6, 6);
      else {
        const top = y - layout.lane / 2 + 6;
        prints.rect(x - 2, top, 4, 6);
        const text = trial.texts[k.text[i]];
        const next = j + 1 < of.length ? this.x(k.time[of[j + 1]]) : layout.width;
        const shown = x > free ? this.fitted(text, Math.min(240, Math.max(next - x - 8, 60))) : "";
        if (shown) {
          c.fillStyle = theme.ink;
          c.fillText(shown, x + 5, top + 3);
          free = x + 8 + this.textWidth(shown);
          this.taken.push([x, top - 3, free, top + 9]);
        }
      }
    }
    c.lineWidth = 1;
    c.strokeStyle = theme.muted;
    c.stroke(saves);
    c.strokeStyle = theme.lane;
    c.fillStyle = theme.ink;
    for (const path of [beads, squares, prints]) {
      c.fill(path);
      c.stroke(path);
    }
    c.fillStyle = theme.entries;
    c.fill(starts);
    c.fillStyle = theme.muted;
    for (const [x, i] of named.slice(0, 60)) this.putText(this.fitted(trial.texts[k.text[i]], 110), x + 5, y + 15);
  }

  // --- above the lanes ---

  drawStory() {
    const { c, theme, layout, trial } = this;
    const rows = Array.from({ length: ROW.storyRows }, () => []);
    const notes = [];
    const hasBar = (topic) => trial.checkRows && ["agreement", "result"].includes(topic);
    trial.story.forEach(([, time, text, topic]) => {
      if (time >= this.begin && time <= this.end && !hasBar(topic) && !["failure", "end"].includes(topic))
        notes.push([this.x(time), shortly(text, topic), weight(topic)]);
    });
    const before = trial.story.findLast(([, time, , topic]) => time < this.begin && weight(topic) && !hasBar(topic));
    if (before) {
      const [, time, text, topic] = before;
      notes.push([layout.gutter, `‹ ${seconds(time, 1)}  ${shortly(text, topic)}`, weight(topic)]);
    }
    c.font = `11px ${FONT}`;
    c.strokeStyle = theme.line;
    c.lineWidth = 1;
    const ticks = new Path2D();
    for (const [x] of notes) segment(ticks, [x, layout.story, x, layout.checks - 3]);
    c.stroke(ticks);
    for (const [x, text, priority] of notes.sort(([, , a], [, , b]) => b - a)) {
      const short = this.fitted(text, Math.min(220, layout.width - x - 8));
      const box = [x - 1, x + this.textWidth(short) + 8];
      const row = rows.find((taken) => taken.every((t) => t[0] > box[1] || t[1] < box[0]));
      if (!row) continue;
      row.push(box);
      const y = layout.story + ROW.story * (rows.indexOf(row) + 0.5);
      c.fillStyle = theme.paper;
      c.fillRect(x, y - 6, box[1] - box[0] - 4, 12);
      c.fillStyle = theme.muted;
      c.fillRect(x - 0.75, y - 5, 1.5, 10);
      c.fillStyle = priority ? theme.ink : theme.muted;
      c.fillText(short, x + 4, y);
    }
  }

  drawAxis() {
    const { c, theme, layout, view } = this;
    const y = ROW.flags;
    c.fillStyle = theme.paper;
    c.fillRect(layout.gutter, y, layout.width, ROW.axis);
    c.strokeStyle = theme.line;
    c.lineWidth = 1;
    line(c, layout.gutter, y + ROW.axis - 0.5, layout.width, y + ROW.axis - 0.5);
    c.fillStyle = theme.muted;
    c.font = `11px ${FONT}`;
    const ticks = view.axis.step
      ? stepTicks(view, layout)
      : timeTicks(this.begin, this.end, (layout.width - layout.gutter) / 90);
    for (const [time, text] of ticks) {
      const x = Math.round(this.x(time)) + 0.5;
      line(c, x, y + ROW.axis - 5, x, y + ROW.axis);
      c.fillText(text, x + 3, y + ROW.axis / 2);
    }
  }

  drawAlarms() {
    const { c, theme, layout, trial } = this;
    const dashes = { failure: [], paper: [7, 4], race: [2, 3], applied: [7, 2, 2, 2], history: [2, 2] };
    for (const alarm of trial.alarms) {
      const x = Math.round(this.x(alarm.time)) + 0.5;
      if (x < layout.gutter - 2 || x > layout.width + 2) continue;
      c.strokeStyle = alarmColour(theme, alarm.kind);
      c.lineWidth = alarm.kind === "failure" ? 2 : 1.4;
      c.setLineDash(dashes[alarm.kind]);
      line(c, x, ROW.flags - 4, x, layout.height);
      c.setLineDash([]);
      for (const place of alarm.shows) {
        c.lineWidth = 2;
        c.beginPath();
        c.arc(this.x(place.time), this.laneY(place.server), 12, 0, 7);
        c.stroke();
      }
    }
  }

  // The alarms' signs and what they say, at the top of their lines; to the left where there is no room.
  drawFlags() {
    const { c, theme, layout, trial } = this;
    c.fillStyle = theme.paper;
    c.fillRect(layout.gutter, 0, layout.width, ROW.flags);
    c.font = `600 11px ${FONT}`;
    let free = layout.gutter;
    const inView = trial.alarms
      .map((alarm) => [this.x(alarm.time), alarm])
      .filter(([x]) => x >= layout.gutter - 1 && x <= layout.width);
    inView.sort((a, b) => a[0] - b[0]);
    inView.forEach(([x, alarm], index) => {
      const next = inView[index + 1]?.[0] ?? layout.width;
      const text = `${SIGNS[alarm.kind]}  ${alarm.text}`;
      const right = next - x - 6;
      const leftward = right < 120 && x - free > 140;
      const shown =
        this.fitted(text, Math.min(420, Math.max(leftward ? x - free - 14 : right - 10, 0))) || SIGNS[alarm.kind];
      const w = this.textWidth(shown) + 10;
      const left = leftward ? x - w : Math.max(x - 1, free);
      c.fillStyle = alarmColour(theme, alarm.kind);
      c.fillRect(left, 1, w, 17);
      c.fillStyle = theme["on-alarm"];
      c.fillText(shown, left + 5, 10);
      free = left + w + 3;
    });
  }

  drawCursor() {
    const { c, theme, layout, chosen, view } = this;
    if (chosen.cursor === undefined) return;
    const x = Math.round(this.x(chosen.cursor)) + 0.5;
    if (x < layout.gutter) return;
    c.strokeStyle = theme.faint;
    c.lineWidth = 1;
    line(c, x, layout.story, x, layout.height);
    const span = view.axis.step ? 1e6 : layout.width / view.scale;
    const text = seconds(chosen.cursor, span < 20000 ? 6 : span < 2e6 ? 4 : 3);
    c.font = `11px ${FONT}`;
    const w = this.textWidth(text) + 8;
    const left = Math.min(x + 2, layout.width - w);
    c.fillStyle = theme.ink;
    c.fillRect(left, ROW.flags + 1, w, ROW.axis - 3);
    c.fillStyle = theme.paper;
    c.fillText(text, left + 4, ROW.flags + ROW.axis / 2);
  }

  drawGutter() {
    const { c, theme, layout, trial, chosen } = this;
    const narrow = layout.isNarrow;
    c.fillStyle = theme.paper;
    c.fillRect(0, 0, layout.gutter, layout.height);
    c.fillStyle = theme.muted;
    c.font = `11px ${FONT}`;
    if (!narrow) {
      c.fillText("time", 8, ROW.flags + ROW.axis / 2);
      c.fillText("the test", 8, layout.story + ROW.story / 2);
      drawCheckNames(this);
      c.fillText("network", 8, layout.network + ROW.network / 2 + 0.5);
    }
    drawClientNames(this);
    drawTrackNames(this);
    drawGroupMargins(this);
    const time = chosen.moment;
    for (const server of laneServers(trial)) {
      const y = this.laneY(server);
      if (y === this.laneY(chosen.server)) {
        c.fillStyle = theme.chosen;
        c.fillRect(0, y - layout.lane / 2 + 2, 3, layout.lane - 4);
      }
      if (isFolded(trial, server)) {
        c.font = `11px ${FONT}`;
        c.fillStyle = theme.muted;
        if (!narrow) c.fillText(groupState(trial, trial.groupOf[server], time), 8, y + 8); // below the group's button
        continue;
      }
      c.fillStyle = theme.ink;
      c.font = `${trial.groupOf[server] ? "" : "600 "}12px ${FONT}`;
      if (isClients(trial, server)) {
        c.fillText(narrow ? "C" : "clients", 8, y);
        continue;
      }
      c.fillText(narrow ? `S${server}` : `server ${server}`, 8, y - 7);
      c.font = `11px ${FONT}`;
      c.fillStyle = theme.muted;
      const now = serverAt(trial, server, time);
      const words = narrow
        ? `${now.role.slice(0, 1).toUpperCase()}${now.term || ""}`
        : `${now.role}${now.term ? ` · ${now.term}` : ""}`;
      c.fillText(words, 8, y + 8);
    }
    c.strokeStyle = theme.line;
    c.lineWidth = 1;
    line(c, layout.gutter - 0.5, layout.story, layout.gutter - 0.5, layout.height);
  }

  // --- the selected item ---

  drawChosen() {
    const { c, theme, chosen, trial } = this;
    const operation = trial.operations[chosen.operation];
    const answer = operation && answerTo(trial, operation);
    for (const i of this.messagesOfCause()) this.drawPair(i, 3);
    for (const i of this.marked()) this.drawPair(i, operation && i !== answer ? 2 : 4);
    if (chosen.hover !== undefined) this.drawPair(chosen.hover, 3);
    c.strokeStyle = theme.chosen;
    c.lineWidth = 1;
    line(c, this.x(chosen.moment), this.layout.top, this.x(chosen.moment), this.layout.height);
    const ofEntries = operation?.entries.flatMap(({ accepted, applied }) => [accepted, ...applied]) ?? [];
    c.lineWidth = 2.5;
    for (const mark of chosen.mark === undefined ? ofEntries : [chosen.mark]) {
      c.beginPath();
      c.arc(this.x(trial.marks.time[mark]), this.laneY(trial.marks.server[mark]), 9, 0, 7);
      c.stroke();
    }
  }

  // Highlight a message and its reply: a halo, both lines, their ends, and the duration of a long Call.
  drawPair(i, width) {
    const { c, theme } = this;
    const m = this.trial.messages;
    const [request, reply] = this.ends(i);
    c.lineCap = "round";
    for (const [colour, w, alpha] of [
      [theme.chosen, 2 * width - 1, 0.35],
      [theme[KINDS[m.kindOf[i]]], width - 1, 1],
    ]) {
      c.strokeStyle = colour;
      c.globalAlpha = alpha;
      c.lineWidth = w;
      c.setLineDash([]);
      line(c, ...request);
      c.setLineDash(alpha === 1 ? [2, 4] : []);
      if (reply) line(c, ...reply);
    }
    c.setLineDash([]);
    c.lineCap = "butt";
    c.fillStyle = theme[KINDS[m.kindOf[i]]];
    const tips = new Path2D();
    if (m.reached[i] !== NEVER) headInto(tips, request, 10);
    if (reply && !m.isLost[i]) headInto(tips, reply, 10);
    c.fill(tips);
    if (m.isLost[i]) {
      c.strokeStyle = theme.failure;
      c.lineWidth = 2.5;
      const [, , x, y] = reply ?? request;
      cross(c, x, y, 5);
    }
    if (m.returns[i] - m.sent[i] > LONG_WAIT) {
      c.strokeStyle = theme.chosen;
      c.lineWidth = 3;
      line(c, ...this.waitOf(i));
    }
  }

  // --- finding items ---

  // Return the item at a point: {message}, {mark}, {story}, {check}, {operation}, {alarm}, {track, time}, {group, time}
  // or {server, time}; null for none.
  find(x, y) {
    const { layout, trial } = this;
    const time = this.view.axis.back(this.view.left + (x - layout.gutter) / this.view.scale);
    const near = (t, most) => Math.abs(this.x(t) - x) <= most;
    const closest = (list, timeOf, most) => {
      const found = list.filter((item) => near(timeOf(item), most));
      return found.sort((a, b) => Math.abs(this.x(timeOf(a)) - x) - Math.abs(this.x(timeOf(b)) - x))[0];
    };
    const server = laneServers(trial).find((first) => y < this.laneY(first) + layout.lane / 2) ?? trial.servers - 1;
    const lane = isFolded(trial, server) ? { group: trial.groupOf[server].index, server } : { server };
    if (x < layout.gutter && y >= layout.top && server >= 0) return { ...lane, time: this.chosen.moment };
    if (x < layout.gutter || y < layout.story) {
      const alarm = closest([...trial.alarms.keys()], (i) => trial.alarms[i].time, y < ROW.flags ? 60 : 4);
      return alarm === undefined ? null : { alarm };
    }
    if (y < layout.checks) {
      const story = closest([...trial.story.keys()], (i) => trial.story[i][1], 40);
      return story === undefined ? null : { story };
    }
    if (y < layout.network) return findCheck(this, x, y);
    if (y < layout.tracks) return findOperation(this, x, y);
    if (y < layout.top) return findTrack(this, y, time);
    const onBand = Math.abs(y - this.laneY(server)) < 9 || y < this.laneY(server) - layout.lane / 2 + 14;
    if (onBand && isFolded(trial, server)) return { ...lane, time };
    const nearMark = onBand ? closest(trial.lanes[server].marks, (i) => trial.marks.time[i], 4) : undefined;
    const mark = nearMark ?? (isFolded(trial, server) ? undefined : findStall(this, server, x, y));
    if (mark !== undefined) return { mark, server };
    const message = this.nearest(x, y);
    if (message !== undefined) return { message, server, time };
    const alarm = closest([...trial.alarms.keys()], (i) => trial.alarms[i].time, 3);
    return alarm === undefined ? { ...lane, time } : { alarm, server, time };
  }

  nearest(x, y) {
    let best;
    let least = 7;
    for (const i of [...this.marked(), ...this.inView.subarray(0, this.seen)]) {
      for (const ends of this.ends(i)) {
        if (!ends) continue;
        const d = distance(x, y, ends);
        if (d < least) [best, least] = [i, d];
      }
    }
    return best;
  }
}

// --- the overview ------------------------------------------------------------------------------------------------

// All of the trial in small, drawn once for each axis and width.
function drawOverview(canvas, trial, axis, theme, width) {
  const ratio = window.devicePixelRatio || 1;
  const row = Math.max(trial.groups.length ? 3 : 4, Math.min(8, 30 / Math.max(1, trial.servers)));
  const height = Math.ceil(row * trial.servers + 6);
  canvas.width = Math.round(width * ratio);
  canvas.height = Math.round(height * ratio);
  canvas.style.height = `${height}px`;
  const picture = new OffscreenCanvas(canvas.width, canvas.height);
  const c = picture.getContext("2d");
  c.setTransform(ratio, 0, 0, ratio, 0, 0);
  c.fillStyle = theme.lane;
  c.fillRect(0, 0, width, height);
  const x = (time) => ((axis.of(time) - axis.first) / (axis.last - axis.first)) * width;
  for (const [server, begin, end, role] of trial.stretches) {
    if (role === "unknown") continue;
    const thick = role === "follower" ? 1 : row - 1;
    c.fillStyle = theme[role];
    c.fillRect(x(begin), 3 + row * server + (row - thick) / 2, Math.max(1, x(end) - x(begin)), thick);
  }
  c.fillStyle = theme.hatch;
  const inMinority = trial.apart.filter(([server, , , others]) => isInMinority(trial, server, others));
  for (const [server, begin, end] of [...trial.cut, ...inMinority]) c.fillRect(x(begin), 3 + row * server, x(end) - x(begin), row);
  for (const alarm of trial.alarms) {
    c.fillStyle = alarmColour(theme, alarm.kind);
    c.fillRect(x(alarm.time) - 1, 0, 2, height);
  }
  return picture;
}

function drawWindow(canvas, picture, axis, view, theme, width, shown) {
  const c = canvas.getContext("2d");
  const ratio = window.devicePixelRatio || 1;
  c.setTransform(1, 0, 0, 1, 0, 0);
  c.clearRect(0, 0, canvas.width, canvas.height);
  c.drawImage(picture, 0, 0);
  c.setTransform(ratio, 0, 0, ratio, 0, 0);
  const scale = width / (axis.last - axis.first);
  const left = (view.left - axis.first) * scale;
  const w = Math.max(4, shown * scale);
  c.fillStyle = theme.chosen;
  c.globalAlpha = 0.14;
  c.fillRect(left, 0, w, canvas.height);
  c.globalAlpha = 1;
  c.strokeStyle = theme.chosen;
  c.lineWidth = 1.5;
  c.strokeRect(left + 0.75, 0.75, w - 1.5, canvas.height / ratio - 1.5);
}

// --- small shapes --------------------------------------------------------------------------------------------------

function line(c, x0, y0, x1, y1) {
  c.beginPath();
  c.moveTo(x0, y0);
  c.lineTo(x1, y1);
  c.stroke();
}

// Draw lines of one kind, each in a path of its own: one path for all would take many times as long.
function strokeEach(c, lines, width, dashes) {
  c.lineWidth = width;
  c.setLineDash(dashes);
  for (const [x0, y0, x1, y1] of lines) {
    if (dashes.length || Math.abs(x1 - x0) > 0.8) line(c, x0, y0, x1, y1);
    else c.fillRect(x0 - width / 2, Math.min(y0, y1), width, Math.abs(y1 - y0));
  }
  c.setLineDash([]);
}

function cross(c, x, y, r) {
  const path = new Path2D();
  crossInto(path, x, y, r);
  c.stroke(path);
}

function segment(path, [x0, y0, x1, y1]) {
  path.moveTo(x0, y0);
  path.lineTo(x1, y1);
}

function crossInto(path, x, y, r) {
  segment(path, [x - r, y - r, x + r, y + r]);
  segment(path, [x - r, y + r, x + r, y - r]);
}

function dotInto(path, x, y, r) {
  path.moveTo(x + r, y);
  path.arc(x, y, r, 0, 7);
}

function triangleInto(path, x, y, r) {
  path.moveTo(x - r, y - r);
  path.lineTo(x + r, y - r);
  path.lineTo(x, y + r);
  path.closePath();
}

// The head of an arrow, at its end.
function headInto(path, [x0, y0, x1, y1], size) {
  const length = Math.hypot(x1 - x0, y1 - y0) || 1;
  const [dx, dy] = [((x1 - x0) / length) * size, ((y1 - y0) / length) * size];
  path.moveTo(x1, y1);
  path.lineTo(x1 - dx + dy * 0.45, y1 - dy - dx * 0.45);
  path.lineTo(x1 - dx - dy * 0.45, y1 - dy + dx * 0.45);
  path.closePath();
}

function distance(x, y, [x0, y0, x1, y1]) {
  const [dx, dy] = [x1 - x0, y1 - y0];
  const along = Math.max(0, Math.min(1, ((x - x0) * dx + (y - y0) * dy) / (dx * dx + dy * dy || 1)));
  return Math.hypot(x - x0 - along * dx, y - y0 - along * dy);
}

// The index of the first row that is not before a time. `rows` are in the order of their times.
function firstAt(rows, times, time) {
  let low = 0;
  let high = rows.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (times[rows[middle]] < time) low = middle + 1;
    else high = middle;
  }
  return low;
}

// --- the axis, and the test's notes --------------------------------------------------------------------------------

function timeTicks(begin, end, most) {
  const least = (end - begin) / most;
  const step =
    [1, 2, 5]
      .flatMap((k) => Array.from({ length: 9 }, (_, p) => k * 10 ** p))
      .sort((a, b) => a - b)
      .find((s) => s >= least) ?? 1e9;
  const digits = Math.max(0, 6 - Math.floor(Math.log10(step)));
  const ticks = [];
  for (let t = Math.ceil(begin / step) * step; t <= end; t += step) if (t >= 0) ticks.push([t, seconds(t, digits)]);
  return ticks;
}

function stepTicks(view, layout) {
  const ticks = [];
  for (let x = 20; x < layout.width - layout.gutter - 60; x += 110) {
    const time = view.axis.back(view.left + x / view.scale);
    ticks.push([time, seconds(Math.max(0, time), 4)]);
  }
  return ticks;
}

// The priority of a note of the test: 0 or 1. Notes with 1 are placed first.
function weight(topic) {
  return ["start", "connect", "begin", "detail"].includes(topic) ? 0 : 1;
}

function shortly(text, topic) {
  if (/^\w+\(\{/.test(text)) return text.replace(/: \[.*?(\]|$)/g, ": …"); // a call with a dict of lists
  return topic === "result" ? text.replace(/( of|:) \{.*$/, "") : text;
}

// The texts for the band of a role, the longest first.
function roleWords(trial, [server, , , role, term, told]) {
  const words = told ? [`told of term ${told}`] : [`${role} · term ${term}`, `term ${term}`, `${term}`];
  const election = trial.elections.find((e) => e.server === server && e.term === term);
  if (election && role === "candidate") words.unshift(`${words[0]} · ${answers(election)}`);
  if (election?.elected_by?.length && role === "leader") words.unshift(`${words[0]} · elected by ${election.elected_by.join(", ")}`);
  return words;
}

// The results of a candidate's requests, in a few words.
function answers(election) {
  const words = {
    granted: "granted by #",
    late: "granted later by #",
    refused: "refused by #",
    lost: "requests to # lost",
    waiting: "no answer from #",
  };
  return (
    Object.entries(words)
      .filter(([how]) => election[how]?.length) // older pages have no late votes
      .map(([how, word]) => word.replace("#", election[how].join(", ")))
      .join("; ") || "no requests yet"
  );
}
