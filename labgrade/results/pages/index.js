"use strict";
// Sorts the class's table by the column whose heading is pressed, and hides the rows that do not hold what is searched.

const table = document.querySelector("#submissions");
const body = table.tBodies[0];

function key(row, column) {
  const cell = row.cells[column];
  return cell.dataset.value === undefined ? cell.textContent.toLowerCase() : Number(cell.dataset.value);
}

function compare(a, b) {
  return typeof a === "number" && typeof b === "number" ? a - b : String(a).localeCompare(String(b), "en", { numeric: true });
}

function sort(heading) {
  // The first press puts the highest number on top, or the first text of the alphabet. Each further press reverses.
  const order = heading.getAttribute("aria-sort");
  const ascending = order ? order === "descending" : !heading.classList.contains("number");
  const column = heading.cellIndex;
  const rows = Array.from(body.rows, (row) => [key(row, column), row]);
  rows.sort((a, b) => (ascending ? compare(a[0], b[0]) : compare(b[0], a[0])));
  for (const other of table.tHead.rows[0].cells) other.removeAttribute("aria-sort");
  heading.setAttribute("aria-sort", ascending ? "ascending" : "descending");
  body.append(...rows.map((pair) => pair[1]));
}

for (const button of table.tHead.querySelectorAll("button")) {
  button.addEventListener("click", () => sort(button.closest("th")));
}

// Unicode does not split these letters into a plain letter and an accent.
const PLAIN_LETTERS = { ß: "ss", æ: "ae", œ: "oe", ø: "o", ł: "l", đ: "d", ð: "d", þ: "th", ı: "i" };

// Returns the words of a text in lower case, without accents and punctuation.
function words(text) {
  const unaccented = text.normalize("NFKD").toLowerCase().replace(/\p{M}/gu, "");
  const plain = Array.from(unaccented, (letter) => PLAIN_LETTERS[letter] ?? letter).join("");
  return plain.match(/[\p{L}\p{N}]+/gu) ?? [];
}

// The parts of "O'Brien" are joined, so that "obrien" finds the row. Points would match too many searches for an ID.
function searchableText(row) {
  const cells = row.querySelectorAll("td:not(.number, .links)");
  const chunks = Array.from(cells, (cell) => cell.textContent.split(/\s+/)).flat();
  return chunks.map((chunk) => words(chunk).join("")).join(" ");
}

const searchBox = document.querySelector("#search");
const texts = new Map(Array.from(body.rows, (row) => [row, searchableText(row)]));

function filterRows() {
  const wanted = words(searchBox.value);
  for (const [row, text] of texts) row.hidden = !wanted.every((word) => text.includes(word));
}

searchBox.addEventListener("input", filterRows);
// After Back, the browser restores the box's text without an input event, and may do so just after pageshow.
addEventListener("pageshow", () => setTimeout(filterRows));
