/** The figures, each with a chart of this node's last hour. */

import { age, box, byId, count, make, rate, size } from "./status_text.js";

/** The server takes a sample this often. */
const INTERVAL = 15_000;

/** Each figure: field, title, format, and the field of its total. */
const FIGURES = [
  ["in_rate", "Messages in", rate],
  ["out_rate", "Messages out", rate],
  ["lag", "Largest lag", count],
  ["memory", "Memory", size, "memory_limit"],
  ["free", "Free on disk", size, "disk"],
];

let samples = [];
let loadedAt = -Infinity;

export async function loadHistory() {
  if (performance.now() - loadedAt < INTERVAL) return;
  ({ samples } = await (await fetch("streaming/historyz", { signal: AbortSignal.timeout(INTERVAL) })).json());
  loadedAt = performance.now();
}

function shape(tag, attributes = {}) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  return element;
}

function figureOf(title) {
  const chart = shape("svg", { viewBox: "0 0 100 30", preserveAspectRatio: "none", "aria-hidden": true });
  chart.append(shape("polygon"), shape("polyline"));
  return box("figure", "", make("figcaption", title), make("strong"), make("small"), chart, make("small"));
}

/** `points` are pairs of an age in seconds and a value, oldest first. The pointer selects one. */
function draw(chart, legend, points, format) {
  const span = Math.max(points[0]?.[0] ?? 0, 1);
  const most = Math.max(0, ...points.map(([, value]) => value));
  const line = points.map(([ago, value]) => `${100 - 100 * ago / span},${29 - 27 * value / (most || 1)}`).join(" ");
  chart.firstChild.setAttribute("points", points.length < 2 ? "" : `0,30 ${line} 100,30`);
  chart.lastChild.setAttribute("points", line);
  chart.onpointerleave = () =>
    legend.textContent = points.length < 2 ? "" : `last ${age(0, span * 1_000)} · max ${format(most)}`;
  chart.onpointermove = ({ offsetX }) => {
    const point = points.find(([ago]) => ago <= span * (1 - offsetX / chart.clientWidth));
    if (point !== undefined) legend.textContent = `${age(0, point[0] * 1_000)} ago: ${format(point[1])}`;
  };
  if (!chart.matches(":hover")) chart.onpointerleave();
}

export function showFigures(status) {
  const section = byId("figures");
  const elapsed = (performance.now() - loadedAt) / 1_000;
  FIGURES.forEach(([key, title, format, total], i) => {
    const figure = section.children[i] ?? section.appendChild(figureOf(title));
    const [, value, share, chart, legend] = figure.children;
    // Followers deliver nothing.
    figure.hidden = format === rate ? key === "out_rate" && status.leader === "elsewhere" : status[key] === undefined;
    if (figure.hidden) return;
    value.textContent = format(status[key] ?? samples.at(-1)?.[key]);
    share.textContent = status[total] === undefined ? "" : ` of ${size(status[total])}`;
    const points = [...samples.map((sample) => [sample.age + elapsed, sample[key]]), [0, status[key]]];
    draw(chart, legend, points.filter(([, each]) => each !== undefined), format);
    if (key === "lag" && status.leader === "elsewhere") legend.textContent = "The leader has the history";
  });
}
