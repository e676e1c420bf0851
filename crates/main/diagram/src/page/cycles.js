
// ---- Cycles of transactions -----------------------------------------------------------------------------------------------
// A cycle is a graph, followed by its transactions. If it exists only in one order of two writes, both orders are shown, each
// under its assumption. A transaction has the same name, such as T2, in all graphs and on its bar.

/* global folded, goToOperation, make, operationLink, operationOf, run, seconds, stepsInWords, stepsOfOperation, visibleText */
/* exported cycleFigure */

// The width of a graph and the radius of a transaction in it, in pixels.
const GRAPH_WIDTH = 340, VERTEX_RADIUS = 15;
// The most transactions of a cycle that is drawn. Longer ones are only listed.
const MOST_VERTICES = 12;

function svgElement(name, attributes, ...children) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", name);
  for (const [attribute, value] of Object.entries(attributes)) element.setAttribute(attribute, value);
  element.append(...children);
  return element;
}

const nameOfCall = (event) => run.cycleNames.get(event) ?? "T?";

// The steps in which a transaction reads (`r`) or writes (`w`), of one key or of all.
const stepsOfCall = (event, access, key) =>
  stepsOfOperation(operationOf(event)).filter((step) => step.access === access && (key === undefined || step.key === key));
const keysOfTransaction = (event, access) => new Set(stepsOfCall(event, access).map(({ key }) => key));

// Whether a transaction read the last value that another one wrote to a key, or a list that ends with it.
function readsWriteOf(reader, writer, key) {
  const written = stepsOfCall(writer, "w", key).at(-1)?.value;
  return written !== undefined && stepsOfCall(reader, "r", key).some(({ value }) => value?.replace(/^\[(.*,)?|\]$/g, "") === written);
}

// The dependencies of a cycle. An assumption is that `first` writes `key` before `second`. Then `second` follows `first`, and every
// transaction that read the write of `first`.
function edgesOf({ steps, real_time: realTime }, assumptions = []) {
  return steps.map(([from, reason], rank) => {
    const to = steps[(rank + 1) % steps.length][0];
    // Older traces do not name the kind of a dependency.
    const kind = realTime.includes(rank) ? "realtime" : /^(ww|wr|rw):/.exec(reason)?.[1] ?? "";
    const assumption = assumptions.findLast(({ first, second, key }) =>
      to === second && (kind === "ww" ? from === first : kind === "rw" && readsWriteOf(from, first, key)));
    const keys = kind.length === 2 ? [...keysOfTransaction(from, kind[0])].filter((key) => keysOfTransaction(to, kind[1]).has(key)) : [];
    return { from, to, reason, kind, assumption, keys: assumption ? [assumption.key] : keys };
  });
}

// An arc between two vertices, which bends away from the middle of the graph, with its label outside. A negative `bend`
// chooses the other side.
function graphEdge([start, end], edge, bend) {
  const [dx, dy] = [end[0] - start[0], end[1] - start[1]], length = Math.hypot(dx, dy);
  const outward = [dy / length, -dx / length];
  const beside = (distance) => [0, 1].map((axis) => (start[axis] + end[axis]) / 2 + outward[axis] * distance);
  const control = beside(2 * bend);
  const [from, to] = [start, end].map((point) => {
    const part = (VERTEX_RADIUS + 2) / Math.hypot(control[0] - point[0], control[1] - point[1]);
    return [0, 1].map((axis) => point[axis] + (control[axis] - point[axis]) * part);
  });
  const angle = (Math.atan2(to[1] - control[1], to[0] - control[0]) * 180) / Math.PI;
  const side = Math.sign(bend), [x, y] = beside(bend + 12 * side);
  const anchor = Math.abs(outward[0]) < 0.3 ? "middle" : outward[0] * side > 0 ? "start" : "end";
  const label = visibleText(`${edge.kind}${edge.keys.length === 1 ? ` key ${edge.keys[0]}` : ""}`, 20);
  return svgElement("g", { class: `edge${edge.isOutside ? " outside" : ""}${edge.assumption ? " assumed" : ""}` },
    svgElement("path", { d: `M${from}Q${control} ${to}` }),
    svgElement("polygon", { points: "0,0 -9,-4 -9,4", transform: `translate(${to}) rotate(${angle})` }),
    svgElement("text", { x, y, "text-anchor": anchor }, label));
}

function graphVertex(event, [x, y], kind) {
  const place = operationOf(event);
  const group = svgElement("g", { class: kind },
    svgElement("circle", { cx: x, cy: y, r: VERTEX_RADIUS }), svgElement("text", { x, y, "text-anchor": "middle" }, nameOfCall(event)));
  if (place !== undefined) group.addEventListener("click", () => goToOperation(place));
  return group;
}

// The transactions clockwise on an ellipse. If the first edge follows from the write of a transaction that is not in the cycle, that
// one stands above the edge.
function cycleGraph(edges) {
  const count = edges.length, radii = [count < 5 ? 80 : 105, count === 2 ? 0 : 22 + 7 * count];
  const ring = edges.map((_, rank) => Math.PI * (count === 2 ? 1 + rank : (2 * rank - 1) / count - 0.5))
    .map((angle) => [radii[0] * Math.cos(angle), radii[1] * Math.sin(angle)]);
  const bend = count === 2 ? 14 : 5, { assumption, keys } = edges[0];
  const parts = [...edges.map((edge, rank) => graphEdge([ring[rank], ring[(rank + 1) % count]], edge, bend)),
    ...edges.map(({ from }, rank) => graphVertex(from, ring[rank], "vertex"))];
  const heights = ring.map(([, y]) => y);
  let top = Math.min(...heights) - bend - 22, label = [...edges, edges[0]].map(({ from }) => nameOfCall(from)).join(" → ");
  if (assumption && edges.every(({ from }) => from !== assumption.first)) {
    const point = [0, ring[0][1] - bend - 62];
    parts.push(graphEdge([point, ring[0]], { kind: "wr", keys, isOutside: true }, -8), graphVertex(assumption.first, point, "vertex outside"),
      graphEdge([point, ring[1]], { kind: "ww", keys, isOutside: true, assumption }, 8));
    [top, label] = [point[1] - VERTEX_RADIUS - 4, `${label}, after ${nameOfCall(assumption.first)}`];
  }
  const viewBox = [-GRAPH_WIDTH / 2, top, GRAPH_WIDTH, Math.max(...heights) + bend + 22 - top].join(" ");
  return svgElement("svg", { class: "graph", viewBox, width: GRAPH_WIDTH, role: "img", "aria-label": label }, ...parts);
}

function transactionLine(event) {
  const place = operationOf(event);
  if (place === undefined) return [`${nameOfCall(event)} is not in the record`];
  // Times have six decimals, as in the failure message.
  return [operationLink(place), ` at\u00a0${(run.timeOf[event] / 1e6).toFixed(6)}\u00a0s`];
}

// Why one transaction precedes the next, with the steps that show it if only one key can be meant.
function reasonInWords({ from, to, reason, kind, keys, assumption }) {
  if (keys.length === 0) return reason;
  const [one, other] = [from, to].map(nameOfCall), [key] = keys;
  const claim = { ww: `${other} overwrites ${one}'s write`, wr: `${other} sees ${one}'s write`, rw: `${one} does not see ${other}'s write` }[kind];
  if (keys.length > 1) return `${kind}: ${claim} to key ${keys.join(" or ")}`;
  const steps = (event, access) => `${nameOfCall(event)}: ${[...new Set(stepsOfCall(event, access, key).map((step) => stepsInWords([step])))].join(", ")}`;
  const shown = `(${steps(from, kind[0])}; ${steps(to, kind[1])})`;
  if (!assumption) return `${kind}: ${claim} ${shown}`;
  const premise = kind === "rw" ? `${one} sees ${nameOfCall(assumption.first)}'s write, which is assumed to come first, so` : "by assumption,";
  return `${kind}: ${premise} ${claim} ${shown}`;
}

// Each transaction with the reason why it precedes the next. A reason that points back in time is where to look.
function cycleList(edges) {
  const row = (edge, rank) => {
    const { from, to, assumption } = edge, done = run.done[operationOf(to)];
    const why = make("p", { class: "text" }, visibleText(`${rank === edges.length - 1 ? "↰" : "↓"} ${reasonInWords(edge)}`));
    if (!(assumption && edge.kind === "ww") && done >= 0 && done < from) {
      why.append(make("b", { class: "loss" }, `, but ${nameOfCall(to)} had finished at ${seconds(run.timeOf[done])}, before ${nameOfCall(from)} began`));
    }
    return make("li", {}, ...transactionLine(from), why);
  };
  return make("ol", { class: "cycle" }, ...edges.map(row));
}

function cycleParts(edges) {
  const caption = make("p", { class: "faint" }, "Each transaction must precede the next one, which is impossible in a cycle.");
  return [...(edges.length <= MOST_VERTICES ? [cycleGraph(edges)] : []), caption, cycleList(edges)];
}

// Both orders of two writes, each with what follows from it and from the `outer` assumptions. The orders of further writes are folded.
function conflictParts({ key, orders }, outer = []) {
  const branch = (order, rank) => {
    const assumption = { first: order.first, second: orders[1 - rank].first, key };
    const heading = `If ${nameOfCall(assumption.first)} writes key ${key} before ${nameOfCall(assumption.second)}`;
    return make("section", { class: "branch" }, make("h3", { class: "text" }, visibleText(heading)), ...consequence(order, [...outer, assumption]));
  };
  const consequence = (order, assumptions) => {
    if (order.steps.length > 0) {
      // The cycle begins with the edge that the heading explains.
      const edges = edgesOf(order, assumptions), start = Math.max(0, edges.findIndex(({ assumption }) => assumption === assumptions.at(-1)));
      return cycleParts([...edges.slice(start), ...edges.slice(0, start)]);
    }
    if (!order.conflict) return [make("p", {}, "Every order of the other writes causes a cycle.")];
    const [one, other] = order.conflict.orders.map(({ first }) => nameOfCall(first));
    const summary = `Then both orders of the writes by ${one} and ${other} to key ${order.conflict.key} cause a cycle`;
    return [folded(visibleText(summary), () => conflictParts(order.conflict, assumptions))];
  };
  const writers = orders.map(({ first }) => make("p", {}, ...transactionLine(first)));
  return [make("p", { class: "text" }, visibleText(`One of these must write key ${key} first:`)), ...writers, ...orders.map(branch)];
}

function cycleFigure(exhibit) {
  return exhibit.conflict ? conflictParts(exhibit.conflict) : cycleParts(edgesOf(exhibit));
}
