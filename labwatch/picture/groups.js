// The groups of a trial that has several. A group is folded into one lane, or open with a heading and a lane for each
// of its servers. A trial with one group has no `groups`, and a lane for each server.

const HEADING = 18; // px above the lanes of an open group
const GROUP_HUES = [235, 55, 325, 145, 10, 190, 280, 100];
const RECENT = 2e6; // us for which the details of a group list its Calls
const MAX_TALLIES = 8; // in one list of these details
const MAX_ANSWERS = 4; // of each
const MAX_REPEATS = 3; // kinds of repeated Calls that a lane names
const LONG_ANSWER = 50; // characters, from which on the lane leaves an answer out

function prepareGroups(trial) {
  const namesOf = ({ first, servers }) => (servers > 1 ? `servers ${first} to ${first + servers - 1}` : `server ${first}`);
  trial.groups = (trial.groups ?? []).map((group, index) => ({
    index,
    name: group.name || namesOf(group),
    about: namesOf(group),
    servers: Array.from({ length: group.servers }, (_, i) => group.first + i),
    isOpen: false,
  }));
  trial.groupOf = []; // by server; the lane of the clients has none
  for (const group of trial.groups) {
    for (const server of group.servers) trial.groupOf[server] = group;
    const stretches = group.servers.flatMap((server) => trial.lanes[server].stretches);
    group.candidacies = stretches.filter(([, , , role]) => role === "candidate");
    group.leaderships = stretches.filter(([, , , role]) => role === "leader").sort((a, b) => a[4] - b[4]);
    group.outages = outagesOf(trial, group);
  }
  trial.hasCallsOfKey = markOtherKeys(trial);
  trial.groupOfCause = trial.groupOf[serverOfCause(trial)];
  for (const group of groupsToOpen(trial)) group.isOpen = true;
}

// The periods in which servers of a group are down or cut off: [{begin, end, text, isAllDown}]
function outagesOf(trial, { servers }) {
  const spans = servers.flatMap((server) => [...trial.lanes[server].down, ...trial.lanes[server].cut, ...trial.lanes[server].apart]);
  const times = [...new Set(spans.flatMap(([, begin, end]) => [begin, end]))].sort((a, b) => a - b);
  const outages = [];
  for (const [k, begin] of times.slice(0, -1).entries()) {
    const down = servers.filter((server) => spanAt(trial.lanes[server].down, begin));
    const isCutOff = (server, { cut, apart } = trial.lanes[server]) =>
      spanAt(cut, begin) || isInMinority(trial, server, spanAt(apart, begin)?.[3] ?? []);
    const cut = servers.filter((server) => isCutOff(server) && !down.includes(server));
    const isAllDown = down.length === servers.length;
    const words = [down.length && `${down.join(", ")} down`, cut.length && `${cut.join(", ")} cut off`];
    const text = isAllDown ? "all down" : words.filter(Boolean).join("; ");
    const last = outages.at(-1);
    if (last?.end === begin && last.text === text) last.end = times[k + 1];
    else if (text) outages.push({ begin, end: times[k + 1], text, isAllDown });
  }
  return outages;
}

// --- folding ---

// The groups that are open at first: those of the failure, the first finding, the likely cause and its stalls, and the
// answer to the operation in question.
function groupsToOpen(trial) {
  const located = trial.alarms.find((alarm) => alarm.shows.length)?.shows ?? [];
  const groups = [groupOfFailure(trial), trial.groupOf[located[0]?.server], groupNamedIn(trial, trial.causes[0] ?? "")];
  const servers = [answeringServer(trial), ...trial.stallsOfCause.map(({ server }) => server)];
  return [trial.groupOfCause, ...groups, ...servers.map((server) => trial.groupOf[server])].filter(Boolean);
}

// The group in which a thread has died, or which the failure names. Without a cause's group, the tracks supply a guess.
function groupOfFailure(trial) {
  const alarm = trial.alarms.find(({ kind }) => kind === "history") ?? trial.alarms.find(({ kind }) => kind === "failure");
  if (!alarm) return undefined;
  return (
    trial.groupOf[trial.marks.server[trial.marks.kind.indexOf("died")]] ??
    groupNamedIn(trial, `${alarm.text} ${alarm.detail}`) ??
    trial.groupOfCause ??
    groupNamedIn(trial, markedValueAt(trial, alarm.time))
  );
}

// The first group that a text names, if there is one.
function groupNamedIn({ groups }, text) {
  const words = (phrase) => ` ${phrase.replace(/[^\p{L}\p{N}]+/gu, " ").trim()} `;
  const places = groups.map((group) => [words(text).indexOf(words(group.name)), group]);
  return places.filter(([place]) => place >= 0).sort((a, b) => a[0] - b[0])[0]?.[1];
}

const isFolded = (trial, server) => trial.groupOf[server]?.isOpen === false;
const isInside = ({ messages: m, groupOf }, i) => groupOf[m.server[i]] === groupOf[m.to[i]];
const isFoldedAway = (trial, i) => isFolded(trial, trial.messages.to[i]) && isInside(trial, i);
const partyOf = (trial, server) => trial.groupOf[server]?.name ?? laneName(trial, server);

// The first server of each lane, from top to bottom.
function laneServers(trial) {
  return [...trial.lanes.keys()].filter((server) => !isFolded(trial, server) || trial.groupOf[server].servers[0] === server);
}

// The y of each server's lane, if the lanes begin at `top` and are `height` px high.
function placeLanes(trial, top, height) {
  const middles = [];
  let bottom = top;
  for (const server of trial.lanes.keys()) {
    const group = trial.groupOf[server];
    const isFirst = group?.servers[0] === server;
    if (isFirst && group.isOpen) bottom += HEADING;
    if (isFirst || !isFolded(trial, server)) bottom += height;
    middles.push(bottom - height / 2);
  }
  return middles;
}

// The servers whose groups must be open to show an item.
function serversToShow(trial, what) {
  if (what.mark !== undefined) return [trial.marks.server[what.mark]];
  if (what.alarm !== undefined) return trial.alarms[what.alarm].shows.map(({ server }) => server);
  return what.message !== undefined && isInside(trial, what.message) ? [trial.messages.to[what.message]] : [];
}

// --- drawing ---

const groupColour = (theme, { index }) => `oklch(${theme["term-lightness"]} 0.09 ${GROUP_HUES[index % GROUP_HUES.length]})`;
const groupTop = (painter, group) => painter.laneY(group.servers[0]) - painter.layout.lane / 2 - (group.isOpen ? HEADING : 0);

// Draw who leads the group, its elections, and its outages.
function drawFoldedLane(painter, group) {
  const { c, theme, layout, trial } = painter;
  const y = painter.laneY(group.servers[0]);
  const top = y - layout.lane / 2 + 2;
  const outages = group.outages.filter(({ begin, end }) => end >= painter.begin && begin <= painter.end);
  const visible = ([, begin, end]) => end >= painter.begin && begin <= painter.end;
  for (const { begin, end, text } of outages.filter(({ isAllDown }) => !isAllDown)) painter.drawRestriction(begin, end, top, text);
  c.fillStyle = theme.follower;
  c.fillRect(painter.x(trial.begin), y - 1, painter.x(trial.end) - painter.x(trial.begin), 2);
  for (const stretch of group.candidacies.filter(visible)) painter.drawStretch(stretch, y, []);
  for (const [k, [server, begin, end, role, term]] of group.leaderships.entries()) {
    const until = Math.min(end, group.leaderships[k + 1]?.[4] > term ? group.leaderships[k + 1][1] : end); // it is deposed
    const stretch = [server, begin, Math.max(begin, until), role, term];
    if (visible(stretch)) painter.drawStretch(stretch, y, [`server ${server} leads · term ${term}`, `${server} leads`]);
  }
  for (const { begin, end, text } of outages.filter(({ isAllDown }) => isAllDown)) painter.drawGap(begin, end, y, top, text);
}

// Mark the lanes of each group with its colour.
function drawGroupMargins(painter) {
  const { c, theme, layout, trial } = painter;
  for (const group of trial.groups) {
    const top = groupTop(painter, group) + 2;
    c.fillStyle = groupColour(theme, group);
    c.fillRect(layout.gutter - 6, top, 5, painter.laneY(group.servers.at(-1)) + layout.lane / 2 - 2 - top);
  }
}

// The state of a group at a time, in a few words.
function groupState(trial, group, time) {
  const states = group.servers.map((server) => ({ server, ...serverAt(trial, server, time) }));
  if (states.every(({ down }) => down)) return "all down";
  const [leader] = states.filter(({ role }) => role === "leader").sort((a, b) => b.term - a.term);
  return leader ? `leader ${leader.server} · term ${leader.term}` : trial.isRaft ? "no leader" : group.about;
}

// --- Calls that are counted ---

const answerOf = ({ messages: m, texts }, i) => (!m.isLost[i] && texts[m.answer[i]]) || "no answer";

// Count Calls by their method and their two parties, the most frequent first: [{calls, answers: Map from text to count}]
function tally(trial, calls) {
  const m = trial.messages;
  const tallies = new Map();
  for (const i of calls) {
    const key = `${m.method[i]} ${partyOf(trial, m.server[i])} ${partyOf(trial, m.to[i])}`;
    if (!tallies.has(key)) tallies.set(key, { calls: [], answers: new Map() });
    const { calls, answers } = tallies.get(key);
    const answer = answerOf(trial, i);
    calls.push(i);
    answers.set(answer, (answers.get(answer) ?? 0) + 1);
  }
  return [...tallies.values()].sort((a, b) => b.calls.length - a.calls.length);
}

// While polls and retries have no arrows, show a tick for each at the bottom of its sender's lane, and count them.
function drawRepeats(painter) {
  const { c, theme, layout, trial } = painter;
  const m = trial.messages;
  const byLane = new Map(); // by the y of a lane's bottom
  for (let i = atOrBefore(m.sent, painter.begin) + 1; i < m.count && m.sent[i] <= painter.end; i++) {
    if (!m.isTick[i]) continue;
    const y = painter.laneY(m.server[i]) + layout.lane / 2 - 2;
    if (!byLane.has(y)) byLane.set(y, []);
    byLane.get(y).push(i);
  }
  c.fillStyle = theme.repeat;
  c.font = `10px ${FONT}`;
  for (const [y, calls] of byLane) {
    for (const x of new Set(calls.map((i) => Math.round(painter.px(m.sentAt[i]))))) c.fillRect(x, y, 1, 3);
    const tallies = tally(trial, calls);
    const texts = tallies.slice(0, MAX_REPEATS).map((counted) => describeRepeats(trial, counted));
    if (tallies.length > MAX_REPEATS) texts.push("…");
    const text = painter.fitted(`repeated: ${texts.join(";  ")}`, layout.width - layout.gutter - 20);
    const right = Math.min(painter.px(m.sentAt[calls.at(-1)]), layout.width) - 6;
    const x = Math.max(right - painter.textWidth(text), layout.gutter + 4);
    painter.names.push([text, x, y - 6, c.font, theme.ink, theme.lane]);
    painter.taken.push([x, y - 12, x + painter.textWidth(text), y]);
  }
}

// Such as "12 × Get to group 100 → (Err='ErrWrongGroup')", with the answer if most Calls got it and it is short.
function describeRepeats(trial, { calls, answers }) {
  const text = `${calls.length} × ${methodOf(trial, calls[0])} to ${partyOf(trial, trial.messages.to[calls[0]])}`;
  const [answer, count] = [...answers].find(([, count]) => count > calls.length / 2) ?? [];
  if (!answer || answer.length > LONG_ANSWER) return text;
  return `${text} → ${count < calls.length ? "mostly " : ""}${answer}`;
}

// --- the clients' Calls for one key ---

// Mark the Calls of clients that have nothing to do with the key in question. Return whether others do.
function markOtherKeys(trial) {
  const m = trial.messages;
  const { key } = trial;
  const hasKey = trial.values.map((value) => key !== undefined && Object.values(value ?? {}).includes(key));
  m.isOfOtherKey = m.args.map((place, i) => isClients(trial, m.server[i]) && !hasKey[place]);
  return m.args.some((place, i) => isClients(trial, m.server[i]) && hasKey[place]);
}

// --- on the page ---

// Put a button at the left of each group, which opens and folds it.
function connectGroups(picture) {
  for (const group of picture.trial.groups) {
    group.button = make("button", { class: "fold", title: group.about, onclick: () => picture.toggleGroup(group) }, group.name);
    picture.canvas.parentElement.insertBefore(group.button, byId("tip"));
  }
}

function placeGroupButtons(painter) {
  for (const group of painter.trial.groups) {
    const top = group.isOpen ? groupTop(painter, group) + 1 : painter.laneY(group.servers[0]) - HEADING + 2;
    Object.assign(group.button.style, { top: `${top}px`, width: `${painter.layout.gutter - 10}px` });
    group.button.setAttribute("aria-expanded", String(group.isOpen));
  }
}

function groupTip(trial, group, time) {
  const outage = group.outages.find(({ begin, end }) => begin <= time && time < end);
  const state = groupState(trial, group, time);
  return [`${group.name}: ${state}`, outage?.text !== state && outage?.text, `Click to open: ${group.about}.`];
}

// The servers of a group at a time, and its recent Calls to and from others. `show` selects an item of the picture.
function groupDetails(trial, group, time, show) {
  const m = trial.messages;
  const crossing = [...m.n.keys()].filter((i) => m.sent[i] <= time && m.sent[i] > time - RECENT && !isInside(trial, i));
  const row = ({ calls, answers }) => {
    const i = calls.at(-1);
    const route = `${methodOf(trial, i)}: ${partyOf(trial, m.server[i])} → ${partyOf(trial, m.to[i])}`;
    const frequent = [...answers].sort((a, b) => b[1] - a[1]).slice(0, MAX_ANSWERS);
    const lines = frequent.map(([answer, count]) => make("div", { class: "quiet" }, `${count} × ${answer}`));
    if (answers.size > MAX_ANSWERS) lines.push(make("div", { class: "quiet" }, `and ${answers.size - MAX_ANSWERS} other answers`));
    return make("li", {}, make("button", { title: "show the last one", onclick: () => show({ message: i }) }, route, ...lines));
  };
  const section = (title, ends) => {
    const tallies = tally(trial, crossing.filter((i) => trial.groupOf[ends[i]] === group));
    const rows = tallies.length ? tallies.slice(0, MAX_TALLIES).map(row) : [make("li", { class: "quiet" }, "none")];
    if (tallies.length > MAX_TALLIES) rows.push(make("li", { class: "quiet" }, `and ${tallies.length - MAX_TALLIES} rarer kinds`));
    return [make("h3", {}, `${title} in the last ${seconds(RECENT, 0)}`), make("ul", { class: "plain" }, ...rows)];
  };
  return [
    make("h2", {}, group.name),
    make("p", {}, `at ${seconds(time)}`),
    serverList(trial, group.servers, time, show),
    ...section("Calls to it", m.to),
    ...section("its Calls to other groups", m.server),
  ];
}
