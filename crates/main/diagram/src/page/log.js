
// ---- The log --------------------------------------------------------------------------------------------------------------
// The panel with the logs of all nodes, merged with faults, operations and the script. It follows the cursor, and a click on
// a line moves the cursor. Only a window of the lines is in the document, so a long log costs no layout time.

/* global A_NOTE, JUDGEMENT, JUDGEMENT_CLASSES, COMMAND, LOG, NOTE_KIND, SERVER, byId, choose, counted, faultItem, firstAtLeast,
   isHiddenOperation, isHiddenStep, itemOf, make, nameOf, operationItem, patternOf, run, seconds, stepItem, view,
   visibleText, words, MOST_LINES_OF_TEXT */
/* exported followCursorInLog, makeLogPanel, readLog */

// How many lines are in the document, and how near to its end the cursor may come before the window moves.
const LOG_WINDOW = 200, LOG_MARGIN = 30;
// Where the cursor is kept, as a part of the panel's height. Causes are above it.
const LOG_CURSOR_HEIGHT = 0.75;
// The checkbox for each source of lines.
const LOG_KINDS = { log: "logs", invocation: "operations", completion: "operations", nodeFault: "faults", linkFault: "faults", script: "script" };

const logView = {
  hiddenKinds: new Set(), hiddenNodes: new Set(),
  wanted: [], excluded: [], // the patterns of the filter
  lines: [], events: [], // the lines that pass all filters, and their events
  start: 0, // the index of the first line in the document
  isClicked: false, // whether the panel itself is moving the cursor
};

// Reads the lines, and gives each step its own.
function readLog() {
  for (const step of run.steps) step[LOG] = "";
  run.log = run.log.map(([event, node, origin, text]) => {
    const [[source, index]] = Object.entries(origin);
    if (source === "log") run.steps[index][LOG] += `${text}\n`;
    return { event, node, source, index, text };
  });
}

const isOperationLine = ({ source }) => LOG_KINDS[source] === "operations";

function itemOfLine(line) {
  if (isOperationLine(line)) return operationItem(line.index);
  if (line.source === "script") return itemOf(line.event, A_NOTE, line.index);
  return line.source === "linkFault" ? faultItem(line.index) : stepItem(line.index);
}

// An operation belongs to its client and to its server.
function passesLogFilters(line) {
  const nodes = [line.node, isOperationLine(line) ? run.operations[line.index][SERVER] : -1].filter((node) => node >= 0);
  if (logView.hiddenKinds.has(LOG_KINDS[line.source])) return false;
  if (isOperationLine(line) && isHiddenOperation(line.index)) return false;
  if (line.source === "log" && isHiddenStep(line.index)) return false;
  if (nodes.length > 0 && nodes.every((node) => logView.hiddenNodes.has(node))) return false;
  const matches = ({ expression }) => expression.test(line.text) || (line.node >= 0 && expression.test(nameOf(line.node)));
  // Faults stay, because they explain the lines that match.
  const isWanted = LOG_KINDS[line.source] === "faults" || logView.wanted.every(matches);
  return isWanted && !logView.excluded.some(matches);
}

function filterLog() {
  const terms = byId("log-filter").value.split(/\s+/).filter((term) => term !== "" && term !== "-");
  logView.wanted = terms.filter((term) => !term.startsWith("-")).map(patternOf);
  logView.excluded = terms.filter((term) => term.startsWith("-")).map((term) => patternOf(term.slice(1)));
  logView.lines = run.log.filter(passesLogFilters);
  logView.events = logView.lines.map((line) => line.event);
  const all = counted(run.log.length, "line"), count = logView.lines.length;
  byId("log-count").textContent = count === run.log.length ? all : `${count.toLocaleString("en")} of ${all}`;
  byId("log-lines").replaceChildren();
  followCursorInLog();
}

// A text as nodes, with the words of the filter marked.
function withMatches(text) {
  if (logView.wanted.length === 0) return [text];
  const parts = text.split(new RegExp(`(${logView.wanted.map(({ expression }) => expression.source).join("|")})`, "i"));
  return parts.map((part, index) => (index % 2 === 1 ? make("mark", {}, part) : part));
}

function toneOfLine({ source, index }) {
  if (source === "completion") return JUDGEMENT_CLASSES[run.operations[index][JUDGEMENT]];
  return source === "script" && run.notes[index][NOTE_KIND] !== COMMAND ? "wrong" : "";
}

function logRow(line) {
  const onclick = () => {
    logView.isClicked = true;
    choose(itemOfLine(line), line.event);
    logView.isClicked = false;
  };
  // The time is a button for the keyboard. The text is none, so that it can be selected.
  const time = make("button", { type: "button", class: "link" }, (run.timeOf[line.event] / 1e6).toFixed(6));
  const node = make("b", {}, line.node < 0 ? "──" : nameOf(line.node));
  if (line.node >= 0) node.style.color = `var(--type-${line.node % 7})`;
  const text = make("span", { class: "text" }, ...withMatches(visibleText(line.text, MOST_LINES_OF_TEXT)));
  return make("li", { class: `${LOG_KINDS[line.source]} ${toneOfLine(line)}`, onclick }, time, node, text);
}

function showLogWindow(start) {
  const { lines } = logView;
  logView.start = Math.max(0, Math.min(start, lines.length - LOG_WINDOW));
  byId("log-lines").replaceChildren(...lines.slice(logView.start, logView.start + LOG_WINDOW).map(logRow));
  byId("log-earlier").hidden = logView.start === 0;
  byId("log-later").hidden = logView.start + LOG_WINDOW >= lines.length;
  markLogCursor();
}

// The number of lines up to the cursor.
const linesUntilCursor = () => firstAtLeast(logView.events, view.cursor.event + 1);

function markLogCursor() {
  const last = linesUntilCursor() - 1 - logView.start;
  [...byId("log-lines").children].forEach((row, index) => {
    row.classList.toggle("later", index > last);
    if (index === last) row.setAttribute("aria-current", "time");
    else row.removeAttribute("aria-current");
  });
  byId("log-time").textContent = `at ${seconds(view.cursor.at)}`;
}

// Scrolls so that a line ends at a part of the panel's height.
function scrollLogTo(index, height) {
  const row = byId("log-lines").children[index - logView.start], box = byId("log-scroll");
  box.scrollTop = row ? row.offsetTop + row.offsetHeight - height * box.clientHeight : 0;
}

function followCursorInLog() {
  if (!byId("log").open) return;
  // A line that is clicked stays under the pointer.
  if (logView.isClicked) return markLogCursor();
  const last = linesUntilCursor() - 1, place = last - logView.start;
  if (place < LOG_MARGIN || place >= byId("log-lines").childElementCount - LOG_MARGIN) showLogWindow(last - LOG_WINDOW / 2);
  else markLogCursor();
  scrollLogTo(last, LOG_CURSOR_HEIGHT);
}

// Moves the window by half of its length, and keeps the line at its former edge in view.
function pageLog(direction) {
  const edge = direction < 0 ? logView.start : logView.start + LOG_WINDOW - 1;
  showLogWindow(logView.start + (direction * LOG_WINDOW) / 2);
  scrollLogTo(edge, 0.5);
}

function logCheckbox(hidden, key, name) {
  const onchange = (event) => {
    if (event.target.checked) hidden.delete(key);
    else hidden.add(key);
    filterLog();
  };
  return make("label", {}, Object.assign(make("input", { type: "checkbox", value: name, onchange }), { checked: !hidden.has(key) }), words(name));
}

// The panel is open at first if a node has logged something.
function makeLogPanel() {
  const panel = byId("log"), kinds = new Set(run.log.map((line) => LOG_KINDS[line.source]));
  logView.hiddenNodes = new Set(view.hiddenNodes);
  const shownKinds = [...new Set(Object.values(LOG_KINDS))].filter((kind) => kinds.has(kind));
  byId("log-kinds").append(...shownKinds.map((kind) => logCheckbox(logView.hiddenKinds, kind, kind)));
  byId("log-nodes").append(...run.nodes.map((_, node) => logCheckbox(logView.hiddenNodes, node, nameOf(node))));
  let timer;
  byId("log-filter").addEventListener("input", () => {
    clearTimeout(timer);
    timer = setTimeout(filterLog, 200);
  });
  byId("log-earlier").addEventListener("click", () => pageLog(-1));
  byId("log-later").addEventListener("click", () => pageLog(1));
  panel.addEventListener("toggle", followCursorInLog);
  Object.assign(panel, { hidden: run.log.length === 0, open: kinds.has("logs") });
  filterLog();
}
