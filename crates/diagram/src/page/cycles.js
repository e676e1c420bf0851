
// ---- Cycles of transactions -----------------------------------------------------------------------------------------------
// A cycle is a graph, followed by its transactions. If it exists only in one order of two writes, both orders are shown, each
// under its assumption. A transaction has the same name, such as T2, in all graphs of a problem.

/* global OPERATION, choose, endOf, folded, make, operationItem, operationLink, operationOf, run, seconds, visibleText */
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

// The keys that a transaction reads (`r`) or writes (`w`).
function keysOfTransaction(event, access) {
  const text = run.operations[operationOf(event)]?.[OPERATION] ?? "";
  const steps = [...text.matchAll(/\["(\w+)",("[^"]*"|[^,]+),/g)];
  return new Set(steps.filter(([, name]) => (name === "r") === (access === "r")).map(([, , key]) => key));
}

// The dependencies of a cycle. Those that lead to the transaction `second` by an overwrite follow from an assumed order.
function edgesOf({ steps, real_time: realTime }, second, assumedKey) {
  return steps.map(([from, reason], rank) => {
    const to = steps[(rank + 1) % steps.length][0];
    // Older traces do not name the kind of a dependency.
    const kind = realTime.includes(rank) ? "realtime" : /^(ww|wr|rw):/.exec(reason)?.[1] ?? "";
    const isAssumed = to === second && kind.endsWith("w") && keysOfTransaction(from, kind[0]).has(assumedKey);
    const keys = kind.length === 2 ? [...keysOfTransaction(from, kind[0])].filter((key) => keysOfTransaction(to, kind[1]).has(key)) : [];
    return { from, to, reason, kind, isAssumed, keys: isAssumed ? [assumedKey] : keys };
  });
}

// An arc between two vertices, which bends away from the middle of the graph, with its label outside.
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
  const [x, y] = beside(bend + 12), anchor = Math.abs(outward[0]) < 0.3 ? "middle" : outward[0] > 0 ? "start" : "end";
  const label = visibleText(`${edge.kind}${edge.keys.length === 1 ? ` key ${edge.keys[0]}` : ""}`, 20);
  return svgElement("g", { class: edge.isAssumed ? "edge assumed" : "edge" },
    svgElement("path", { d: `M${from}Q${control} ${to}` }),
    svgElement("polygon", { points: "0,0 -9,-4 -9,4", transform: `translate(${to}) rotate(${angle})` }),
    svgElement("text", { x, y, "text-anchor": anchor }, label));
}

// The transactions clockwise on an ellipse.
function cycleGraph(edges, nameOfCall) {
  const count = edges.length, radii = [count < 5 ? 80 : 105, count === 2 ? 0 : 22 + 7 * count];
  const ring = edges.map((_, rank) => Math.PI * (count === 2 ? 1 + rank : (2 * rank - 1) / count - 0.5))
    .map((angle) => [radii[0] * Math.cos(angle), radii[1] * Math.sin(angle)]);
  const heights = ring.map(([, y]) => y), bend = count === 2 ? 14 : 5;
  const top = Math.min(...heights) - bend - 22, height = Math.max(...heights) + bend + 22 - top;
  const vertex = ({ from }, rank) => {
    const [x, y] = ring[rank], place = operationOf(from);
    const group = svgElement("g", { class: "vertex" },
      svgElement("circle", { cx: x, cy: y, r: VERTEX_RADIUS }), svgElement("text", { x, y, "text-anchor": "middle" }, nameOfCall(from)));
    if (place !== undefined) group.addEventListener("click", () => choose(operationItem(place), endOf(place)));
    return group;
  };
  const label = [...edges, edges[0]].map(({ from }) => nameOfCall(from)).join(" → ");
  const viewBox = [-GRAPH_WIDTH / 2, top, GRAPH_WIDTH, height].join(" ");
  return svgElement("svg", { class: "graph", viewBox, width: GRAPH_WIDTH, role: "img", "aria-label": label },
    ...edges.map((edge, rank) => graphEdge([ring[rank], ring[(rank + 1) % count]], edge, bend)), ...edges.map(vertex));
}

function transactionLine(event, nameOfCall) {
  const place = operationOf(event), name = make("b", {}, `${nameOfCall(event)} `);
  // Times have six decimals, as in the failure message.
  return place === undefined ? [name, "not in the record"] : [name, operationLink(place), ` at\u00a0${(run.timeOf[event] / 1e6).toFixed(6)}\u00a0s`];
}

// Each transaction with the reason why it precedes the next. A reason that points back in time is where to look.
function cycleList(edges, nameOfCall) {
  const row = ({ from, to, reason, keys, isAssumed }, rank) => {
    const details = [...(keys.length > 0 ? [`key ${keys.join(" or ")}`] : []), ...(isAssumed ? ["assumed"] : [])];
    const text = `${rank === edges.length - 1 ? "↰" : "↓"} ${reason}${details.length > 0 ? ` (${details.join(", ")})` : ""}`;
    const why = make("p", { class: "faint text" }, visibleText(text)), done = run.done[operationOf(to)];
    if (!isAssumed && done >= 0 && done < from) {
      why.append(make("b", { class: "loss" }, `, but ${nameOfCall(to)} had finished at ${seconds(run.timeOf[done])}, before this one began`));
    }
    return make("li", {}, ...transactionLine(from, nameOfCall), why);
  };
  return make("ol", { class: "cycle" }, ...edges.map(row));
}

function cycleParts(edges, nameOfCall) {
  const caption = make("p", { class: "faint" }, "Each transaction must precede the next one, which is impossible in a cycle.");
  return [...(edges.length <= MOST_VERTICES ? [cycleGraph(edges, nameOfCall)] : []), caption, cycleList(edges, nameOfCall)];
}

// Both orders of two writes, each with what follows from it. The orders of further writes are folded.
function conflictParts({ key, orders }, nameOfCall) {
  const branch = (order, rank) => {
    const second = orders[1 - rank].first;
    const heading = make("h3", { class: "text" }, visibleText(`If ${nameOfCall(order.first)} writes key ${key} before ${nameOfCall(second)}`));
    return make("section", { class: "branch" }, heading, ...consequence(order, second));
  };
  const consequence = (order, second) => {
    if (order.steps.length > 0) return cycleParts(edgesOf(order, second, key), nameOfCall);
    if (!order.conflict) return [make("p", {}, "Every order of the other writes causes a cycle.")];
    const [one, other] = order.conflict.orders.map(({ first }) => nameOfCall(first));
    const summary = `Then both orders of the writes by ${one} and ${other} to key ${order.conflict.key} cause a cycle`;
    return [folded(visibleText(summary), () => conflictParts(order.conflict, nameOfCall))];
  };
  const writers = orders.map(({ first }) => make("p", {}, ...transactionLine(first, nameOfCall)));
  return [make("p", { class: "text" }, visibleText(`One of these must write key ${key} first:`)), ...writers, ...orders.map(branch)];
}

function cycleFigure(exhibit, problem) {
  const calls = [...new Set(problem.wrong)].sort((one, other) => one - other);
  const nameOfCall = (event) => `T${calls.indexOf(event) + 1}`;
  return exhibit.conflict ? conflictParts(exhibit.conflict, nameOfCall) : cycleParts(edgesOf(exhibit), nameOfCall);
}
