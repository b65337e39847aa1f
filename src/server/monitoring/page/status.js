/** The status page: polls the server and renders the response. Names are only ever set as text. */

import { channelFacts, COLUMNS, defaultSort, displayName, rowKey, stateName, streamFacts } from "./status_columns.js";
import { refresh } from "./status_console.js";
import { headlineOf, showProblems } from "./status_problems.js";
import { byId, count, make, rate, size, whole, words } from "./status_text.js";

const INTERVAL = 2_000;
/** The second poll comes sooner, because a rate needs two samples. */
const SECOND_POLL = 700;
const HISTORY = 60;
const ROWS = 50;

const JETSTREAM_TABS = ["streams", "consumers", "buckets", "objects"];
const STAN_TABS = ["channels", "subscriptions", "clients"];

/** The URL holds the view, so that it can be shared: `#subscriptions?state=full`. Without one the server picks the list. */
function view() {
  const [name, query] = location.hash.slice(1).split(/\?(.*)/s);
  return { list: Object.hasOwn(COLUMNS, name) ? name : "default", query: new URLSearchParams(query) };
}

let shownList = "default";

/** Changes the view. An empty value removes the parameter. */
function show(changes, list = view().list) {
  if (list === "default") list = shownList;
  const { query } = view();
  query.delete("offset");
  for (const [name, value] of Object.entries(changes)) {
    if (value === "") query.delete(name);
    else query.set(name, value);
  }
  const text = query.toString();
  history.replaceState(null, "", `#${list}${text === "" ? "" : `?${text}`}`);
  poll();
}

function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

function fillCell(cell, content) {
  const seen = JSON.stringify(content);
  if (cell.seen === seen) return;
  cell.seen = seen;
  cell.toggleAttribute("data-zero", /^0(\/s| B|)$/.test(content.text ?? content));
  if (typeof content === "string") return setText(cell, content);
  const { text, href, note, level, noteLevel } = content;
  const main = make(href === undefined ? "span" : "a", text, { className: level === undefined ? "" : "state" });
  if (href !== undefined) main.href = href;
  if (level) main.dataset.level = level;
  cell.replaceChildren(main, ...(note ? [make("small", note, { className: noteLevel ?? "" })] : []));
}

function showHead(list, sort) {
  const shown = `${list} ${sort}`;
  const head = byId("head");
  if (head.dataset.shown === shown) return;
  head.dataset.shown = shown;
  head.replaceChildren(...COLUMNS[list].map(([title, column, , className = "number"]) => {
    const cell = make("th", "", { className });
    cell.scope = "col";
    if (column === "") cell.textContent = title;
    else {
      const button = make("button", title);
      button.type = "button";
      button.onclick = () => show({ sort: column });
      cell.append(button);
      if (column === sort) cell.ariaSort = ["name", "channel", "cid"].includes(column) ? "ascending" : "descending";
    }
    return cell;
  }));
}

/** Reuses row elements, so that the selection and the focus survive a refresh. */
function showRows(list, rows, now) {
  const body = byId("rows");
  if (body.dataset.list !== list) body.replaceChildren();
  body.dataset.list = list;
  const known = new Map([...body.children].map((row) => [row.key, row]));
  const wanted = rows.map((data) => {
    const key = rowKey(data);
    const row = known.get(key) ?? make("tr");
    row.key = key;
    COLUMNS[list].forEach(([title, , contentOf, className = "number"], i) => {
      const cell = row.children[i] ?? row.appendChild(make("td", "", { className }));
      cell.dataset.label = title;
      fillCell(cell, contentOf(data, now));
    });
    return row;
  });
  if (wanted.length !== body.children.length || wanted.some((row, i) => row !== body.children[i])) {
    body.replaceChildren(...wanted);
  }
}

function filter(text, isPressed, changes) {
  const button = make("button", text);
  button.type = "button";
  button.ariaPressed = String(isPressed);
  button.onclick = () => show(changes);
  return button;
}

function showFilters(list, query, states = {}) {
  const filters = byId("filters");
  const seen = JSON.stringify([list, query.toString(), states]);
  if (filters.seen === seen) return;
  filters.seen = seen;
  const chosen = ["channel", "client"].filter((name) => list === "subscriptions" && query.has(name))
    .map((name) => filter(`${name} ${query.get(name)} ✕`, true, { [name]: "" }));
  const state = query.get("state") ?? "";
  const names = Object.keys(states).concat(state === "" || Object.hasOwn(states, state) ? [] : [state]).sort();
  filters.replaceChildren(
    ...chosen,
    ...names.map((name) =>
      filter(`${stateName(name, list === "consumers")} ${count(states[name] ?? 0)}`, name === state, {
        state: name === state ? "" : name,
      })
    ),
  );
}

function showPager(offset, shown, total) {
  byId("pager").hidden = total <= ROWS && offset === 0;
  setText(
    byId("range"),
    shown === 0
      ? `0 of ${whole.format(total)}`
      : `${whole.format(offset + 1)} – ${whole.format(offset + shown)} of ${whole.format(total)}`,
  );
  byId("previous").disabled = offset === 0;
  byId("next").disabled = offset + shown >= total;
  byId("previous").onclick = () => show({ offset: String(Math.max(0, offset - ROWS)) });
  byId("next").onclick = () => show({ offset: String(offset + ROWS) });
}

/** Shows the details of the selected stream or channel. */
function showDetails({ stream, about, now }) {
  const facts = stream ? streamFacts(stream, now) : about ? channelFacts(about, now) : {};
  const shown = Object.entries(facts).filter(([, content]) => content !== "");
  byId("details").hidden = shown.length === 0;
  setText(byId("details-name"), stream ? displayName(stream) : about?.name ?? "");
  const list = byId("about");
  while (list.children.length > shown.length) list.lastChild.remove();
  shown.forEach(([title, content], i) => {
    const fact = list.children[i] ?? list.appendChild(make("div"));
    if (fact.children.length === 0) fact.append(make("dt"), make("dd"));
    setText(fact.firstChild, title);
    fillCell(fact.lastChild, content);
  });
}

/** A protocol's tabs appear when it is in use. */
function showTabs({ tabs, stalled, jetstream, stream }, list) {
  const hasStan = !jetstream || tabs.clients + tabs.subscriptions > 0 || tabs.channels > tabs.stream_channels;
  for (const name of Object.keys(COLUMNS)) {
    const tab = byId(name).parentElement;
    const isUsed = JETSTREAM_TABS.includes(name) ? jetstream : STAN_TABS.includes(name) ? hasStan : name in tabs;
    tab.hidden = !isUsed && name !== list;
    tab.ariaCurrent = name === (stream?.kind ?? list) ? "true" : null;
    setText(byId(name), count(tabs[name] ?? 0));
  }
  for (const [name, number] of Object.entries(stalled)) {
    byId(`stalled-${name}`).hidden = number === 0;
    setText(byId(`stalled-${name}`), `${count(number)} stalled`);
  }
  byId("search").hidden = list === "connections" || stream !== undefined;
}

function emptyText({ stream, tabs }, list, query) {
  const noun = { objects: "object stores", leaves: "leaf nodes", retained: "retained messages" }[list] ?? list;
  if (list === "consumers" && query.has("stream")) {
    if (stream === undefined) return `Stream ${query.get("stream")} does not exist.`;
    if (stream.consumers === 0) return stream.kind === "streams" ? "This stream has no consumers." : "";
  }
  return tabs[list] ? `No ${noun} match.` : `There are no ${noun}.`;
}

/** A healthy node can have this many log entries in flight. */
const CURRENT_LAG = 100;

const LOOPBACK = /^(localhost|127\..*|\[::1\])$/;

/** A loopback URL is reachable only if this page was loaded from one too. */
function isReachable(url) {
  if (!URL.canParse(url)) return false;
  const { protocol, hostname } = new URL(url);
  return /^https?:$/.test(protocol) && (!LOOPBACK.test(hostname) || LOOPBACK.test(location.hostname));
}

function nodeLink(id, url) {
  if (!isReachable(url)) return id;
  const other = make("a", id);
  other.href = url;
  return other;
}

/** A follower learns of deliveries late, and not at all of delivery problems. */
function showHint({ leader, nodes = [] }) {
  const hint = byId("hint");
  const found = nodes.find(({ role }) => role === "Leader");
  hint.hidden = leader !== "elsewhere" || found === undefined;
  const seen = JSON.stringify(found);
  if (hint.hidden || hint.seen === seen) return;
  hint.seen = seen;
  hint.replaceChildren(
    "This node is a follower. Delivery state and mirror lag are current only on the leader, ",
    nodeLink(found.id, found.url),
    ".",
  );
}

function showNodes({ nodes = [], node_id }) {
  const section = byId("nodes");
  section.hidden = nodes.length === 0;
  const seen = JSON.stringify(nodes);
  if (section.seen === seen) return;
  section.seen = seen;
  section.replaceChildren(...nodes.map(({ id, voter, role, lag, state, disk, silent, url }) => {
    const card = make("div", "", { className: "node" });
    const name = make("strong");
    name.append(id === node_id ? id : nodeLink(id, url));
    const notes = [
      ...(id === node_id ? ["this node"] : []),
      ...(voter ? [] : ["non-voter"]),
      ...(lag === undefined ? [] : [lag < CURRENT_LAG ? "current" : `lag ${count(lag)} entries`]),
      ...(state === undefined || state === "replicate" ? [] : [state]),
      ...(disk === undefined || disk === "ok" ? [] : [`disk ${disk}`]),
    ];
    const note = make("small", silent === undefined ? notes.join(" · ") : `unreachable for ${silent} s`);
    if (silent !== undefined) note.dataset.level = "error";
    card.append(name, make("span", role.toLowerCase()), note);
    return card;
  }));
}

const samples = { in: [], out: [] };

function showLine(name, value) {
  const values = samples[name];
  if (value !== undefined) values.push(value);
  if (values.length > HISTORY) values.shift();
  const most = Math.max(...values, 1);
  const step = 100 / Math.max(values.length - 1, 1);
  const points = values.map((each, i) => `${i * step},${28 - 26 * each / most}`);
  const svg = byId(`${name}-line`);
  svg.setAttribute("viewBox", "0 0 100 28");
  svg.setAttribute("preserveAspectRatio", "none");
  const line = svg.firstChild ?? svg.appendChild(document.createElementNS("http://www.w3.org/2000/svg", "polyline"));
  line.setAttribute("vector-effect", "non-scaling-stroke");
  line.setAttribute("points", points.join(" "));
}

/** Shows a used amount and its total. */
function showShare(name, value, all) {
  byId(name).parentElement.hidden = value === undefined;
  setText(byId(name), value === undefined ? "" : size(value));
  setText(byId(`${name}-of`), all === undefined ? "" : `of ${size(all)}`);
}

const COLOURS = { ok: "%2314804a", warning: "%23d08700", error: "%23c62828" };

function showHealth(level, text) {
  const health = byId("health");
  setText(health, text);
  if (health.dataset.level === level) return;
  health.dataset.level = level;
  document.querySelector("link[rel=icon]").href =
    `data:image/svg+xml,<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 8 8"><circle cx="4" cy="4" r="4" fill="${
      COLOURS[level]
    }"/></svg>`;
}

function render(status, query) {
  const { list, health, cluster_id, node_id, state, release, uptime, now, rows } = status;
  shownList = list;
  document.body.classList.remove("stale");
  document.body.classList.toggle("follower", status.leader === "elsewhere");
  showHealth(health.level, headlineOf(status));
  const name = cluster_id === "" ? "nats-streaming-deno" : cluster_id;
  setText(byId("cluster"), name);
  document.title = node_id === undefined ? name : `${node_id} · ${name}`;
  const node = node_id === undefined ? words(state).toLowerCase() : `node ${node_id}`;
  setText(byId("server"), `${node} · nats-streaming-deno ${release} · up ${uptime}`);
  for (const id of ["figures", "lists"]) byId(id).hidden = false;
  setText(byId("in"), rate(status.in_rate));
  setText(byId("out"), rate(status.out_rate));
  showLine("in", status.in_rate);
  showLine("out", status.out_rate);
  setText(byId("msgs"), count(status.msgs));
  setText(byId("bytes"), size(status.bytes));
  showShare("free", status.free, status.disk);
  showShare("memory", status.memory, status.memory_limit);
  const { mqtt } = status;
  byId("mqtt").hidden = mqtt === undefined;
  setText(byId("mqtt-sessions"), mqtt ? count(mqtt.sessions) : "");
  setText(byId("mqtt-sessions-of"), mqtt ? `${count(mqtt.connected)} connected, ${count(mqtt.queued)} queued` : "");
  showNodes(status);
  showHint(status);
  byId("out").parentElement.hidden = status.leader === "elsewhere";
  showProblems(status);
  showTabs(status, list);
  showDetails(status);
  const sort = query.get("sort") ?? defaultSort(list);
  showHead(list, sort);
  showFilters(list, query, status.states);
  showRows(list, rows, now);
  showPager(status.offset, rows.length, status.total);
  if (status.login) refresh(status, query, redraw);
  const none = rows.length > 0 ? "" : emptyText(status, list, query);
  byId("table").hidden = rows.length === 0;
  byId("none").hidden = none === "";
  setText(byId("none"), none);
}

/** Rebuilds the table, whose columns depend on the signed-in user. */
function redraw() {
  byId("head").dataset.shown = "";
  byId("rows").replaceChildren();
  poll();
}

let timer;
let polls = 0;
let respondedAt = Date.now();

/** Fetches and renders the status. Of several requests in flight, only the latest is rendered. */
async function poll() {
  clearTimeout(timer);
  const number = ++polls;
  const shown = view();
  const query = new URLSearchParams(shown.query);
  query.set("list", shown.list);
  query.set("protocol", "stan");
  query.set("limit", String(ROWS));
  const search = byId("search");
  if (document.activeElement !== search) search.value = query.get("search") ?? "";
  try {
    const response = await fetch(`streaming/statusz?${query}`, { signal: AbortSignal.timeout(15_000) });
    if (!response.ok) throw new Error(await response.text());
    const status = await response.json();
    if (number !== polls) return;
    respondedAt = Date.now();
    render(status, shown.query);
  } catch (error) {
    if (number !== polls) return;
    document.body.classList.add("stale");
    const seconds = Math.round((Date.now() - respondedAt) / 1000);
    showHealth("error", `The server has not responded for ${seconds} s`);
    console.warn(error);
  }
  if (!document.hidden) timer = setTimeout(poll, number === 1 ? SECOND_POLL : INTERVAL);
}

byId("search").addEventListener("input", (event) => show({ search: event.target.value }));
addEventListener("hashchange", poll);
document.addEventListener("visibilitychange", () => document.hidden ? clearTimeout(timer) : poll());
addEventListener("keydown", (event) => {
  if (event.key !== "/" || event.target instanceof HTMLInputElement) return;
  event.preventDefault();
  byId("search").focus();
});
poll();
