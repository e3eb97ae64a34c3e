// Tracks: named rows of values over time, such as the owner of each shard. The lab supplies them in the journal's header.
// A value that is the name of a group has that group's colour.

const TRACK = { title: 16, row: 11 }; // px

// Give each row its spans, in which its value stays the same: [[value, begin, end], ...]
function prepareTracks({ tracks, begin, end }) {
  for (const row of tracks?.rows ?? []) {
    const changes = row.values.filter(([, value], k) => value !== row.values[k - 1]?.[1]);
    const spans = changes.map(([time, value], k) => [value, Math.max(time, begin), Math.min(changes[k + 1]?.[0] ?? end, end)]);
    row.spans = spans.filter(([, from, to]) => from < to);
  }
}

// Choose the rows that are drawn, by their indices. With only one key, these are the first row and the marked one.
function filterTracks(trial, oneKey) {
  const rows = trial.tracks?.rows ?? [];
  const marked = oneKey && markedTrack(trial);
  trial.shownTracks = [...rows.keys()].filter((index) => !marked || index === 0 || rows[index] === marked);
}

const tracksHeight = ({ tracks, shownTracks }) => (tracks ? TRACK.title + shownTracks.length * TRACK.row + ROW.gap : 0);
const trackTop = ({ layout, trial }, index) => layout.tracks + TRACK.title + trial.shownTracks.indexOf(index) * TRACK.row;
const trackSpanAt = ({ spans }, time) => spans.findLast(([, begin]) => begin <= time);
const trackName = ({ name, note }) => (note ? `${name} · ${note}` : name);

// The row with a note, which the lab has marked as the one that matters, if there is one.
const markedTrack = ({ tracks }) => tracks?.rows.find(({ note }) => note);

function markedValueAt(trial, time) {
  const row = markedTrack(trial);
  return (row && trackSpanAt(row, time)?.[0]) ?? "";
}

function drawTracks(painter) {
  const { c, theme, layout, trial } = painter;
  c.font = `10px ${FONT}`;
  for (const index of trial.shownTracks) {
    const row = trial.tracks.rows[index];
    const y = trackTop(painter, index);
    for (const [value, begin, end] of row.spans) {
      if (end < painter.begin || begin > painter.end) continue;
      const { x, width } = barOf(painter, begin, end);
      const group = trial.groups.find(({ name }) => name === value);
      c.fillStyle = group ? groupColour(theme, group) : theme.line;
      c.fillRect(x, y, width - 1, TRACK.row - 1);
      const text = [value, value.split(" ").at(-1)].find((words) => painter.textWidth(words) <= width - 6);
      c.fillStyle = theme.ink;
      if (text && (group || text === value)) c.fillText(text, x + 3, y + TRACK.row / 2);
    }
    if (!row.note) continue;
    c.strokeStyle = theme.ink;
    c.lineWidth = 1;
    c.strokeRect(layout.gutter - 1, y - 0.5, layout.width, TRACK.row);
  }
}

function drawTrackNames(painter) {
  const { c, theme, layout, trial } = painter;
  if (!trial.tracks) return;
  c.font = `11px ${FONT}`;
  c.fillStyle = theme.muted;
  c.fillText(painter.fitted(trial.tracks.title, layout.width - layout.gutter - 8), layout.gutter + 5, layout.tracks + TRACK.title / 2);
  for (const index of trial.shownTracks) {
    const row = trial.tracks.rows[index];
    c.font = `${row.note ? "600 " : ""}10px ${FONT}`;
    c.fillStyle = row.note ? theme.ink : theme.muted;
    const names = [trackName(row), row.name, row.name.split(" ").at(-1)];
    const name = names.find((words) => painter.textWidth(words) <= layout.gutter - 10);
    c.fillText(name ?? painter.fitted(row.name, layout.gutter - 10), 8, trackTop(painter, index) + TRACK.row / 2);
  }
}

// Return {track, time} for the row at a height, or null.
function findTrack(painter, y, time) {
  const track = painter.trial.shownTracks[Math.floor((y - trackTop(painter, 0)) / TRACK.row)];
  return track === undefined ? null : { track, time };
}

function trackTip({ tracks }, { track, time }) {
  const row = tracks.rows[track];
  const span = trackSpanAt(row, time);
  return span ? [`${trackName(row)}: ${span[0]}`, `${seconds(span[1])} to ${seconds(span[2])}`] : [trackName(row)];
}

// The values of all rows at a time, and all values of one row. `show` selects an item of the picture.
function trackDetails({ tracks }, { track, time }, show) {
  const row = tracks.rows[track];
  const change = ([value, begin]) =>
    make("li", {}, make("button", { onclick: () => show({ track, time: begin }) }, `${seconds(begin)}  ${value}`));
  return [
    make("h2", {}, trackName(row)),
    make("p", { class: "quiet" }, tracks.title),
    make("ul", { class: "plain" }, ...row.spans.map(change)),
    make("h3", {}, `at ${seconds(time)}`),
    table(tracks.rows.map((each) => [each.name, trackSpanAt(each, time)?.[0]])),
  ];
}

// The lines of the tracks in the trial as text.
function trackLines({ tracks }) {
  return (tracks?.rows ?? []).flatMap((row, track) =>
    row.spans.map(([value, time]) => ({ n: 0, time, who: "", text: `${row.name}: ${value}`, what: { track, time } })),
  );
}
