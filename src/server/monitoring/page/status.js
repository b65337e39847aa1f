/** The status page: polls the server and renders the response. Names are only ever set as text. */

import { addressWith, view } from "./status_address.js";
import { loadHistory, showFigures } from "./status_charts.js";
import {
  channelFacts,
  COLUMNS,
  consumerFacts,
  defaultSort,
  displayName,
  knownHere,
  rowKey,
  stateName,
  streamFacts,
} from "./status_columns.js";
import { clusterConnections } from "./status_connections.js";
import { actionColumns, showConsole } from "./status_console.js";
import { action } from "./status_dialog.js";
import { headlineOf, showProblems } from "./status_problems.js";
import { loadSession, session } from "./status_session.js";
import { showTabs } from "./status_tabs.js";
import { byId, count, counted, hasChanged, make, setText, size, whole, words } from "./status_text.js";

const INTERVAL = 2_000;
/** The second poll comes sooner, because a rate needs two samples. */
const SECOND_POLL = 700;
const ROWS = 50;

/** The other parameters can hold keys and payloads, which must not reach a proxy's access log. */
const LIST_PARAMETERS = ["search", "sort", "offset", "state", "channel", "client", "stream", "consumer"];

let shownList = "default";

/** Changes the view. An empty value removes the parameter. */
function show(changes) {
  const { list } = view();
  history.replaceState(null, "", addressWith({ offset: "", ...changes }, list === "default" ? shownList : list));
  poll();
}

function columnsOf({ list, nodes, isSearchable }) {
  const isShown = ([title]) => title === "User" ? isSearchable : title !== "Node" || nodes !== undefined;
  return [...COLUMNS[list].filter(isShown), ...actionColumns(list)];
}

function fillCell(cell, content) {
  if (!hasChanged(cell, content)) return;
  if (content.act) return cell.replaceChildren(action(content.text, content.act, "link"));
  cell.toggleAttribute("data-zero", /^0(\/s| B|)$/.test(content.text ?? content));
  if (typeof content === "string") return cell.replaceChildren(content);
  const { text, href, note, level, noteLevel } = content;
  const main = make(href === undefined ? "span" : "a", text, { className: level === undefined ? "" : "state" });
  if (href !== undefined) main.href = href;
  if (level) main.dataset.level = level;
  cell.replaceChildren(main, ...(note ? [make("small", note, { className: noteLevel ?? "" })] : []));
}

function showHead(columns, sort) {
  const head = byId("head");
  if (!hasChanged(head, [columns, sort])) return;
  head.replaceChildren(...columns.map(([title, column, , className = "number"]) => {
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
function showRows(columns, rows, now) {
  const body = byId("rows");
  if (hasChanged(body, columns)) body.replaceChildren();
  const known = new Map([...body.children].map((row) => [row.key, row]));
  const wanted = rows.map((data) => {
    const key = rowKey(data);
    const row = known.get(key) ?? make("tr");
    row.key = key;
    columns.forEach(([title, , contentOf, className = "number"], i) => {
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

/** Returns the title and the facts of the selected consumer, stream or channel. */
function detailsOf({ stream, about, now, rows: [row] }, isConsumer) {
  if (isConsumer) return row ? [row.consumer, consumerFacts(row, now)] : [];
  return stream ? [displayName(stream), streamFacts(stream, now)] : about ? [about.name, channelFacts(about, now)] : [];
}

function showDetails(name = "", facts = {}) {
  const shown = Object.entries(facts).filter(([, content]) => content !== "");
  byId("details").hidden = shown.length === 0;
  setText(byId("details-name"), name);
  const list = byId("about");
  while (list.children.length > shown.length) list.lastChild.remove();
  shown.forEach(([title, content], i) => {
    const fact = list.children[i] ?? list.appendChild(make("div"));
    if (fact.children.length === 0) fact.append(make("dt"), make("dd"));
    setText(fact.firstChild, title);
    fillCell(fact.lastChild, content);
  });
}

function emptyText({ stream, tabs, leader }, list, query) {
  if (list === "live") return "";
  if (["sessions", "retained", "bridges", "hosts"].includes(list) && leader !== "here") {
    return "Unknown here: only the leader has the MQTT sessions and retained messages, the bridges and the hosts.";
  }
  if (leader === "elsewhere" && query.get("state")) return "Unknown here: only the leader knows all states.";
  const noun = { objects: "object stores", leaves: "leaf nodes", retained: "retained messages" }[list] ?? list;
  if (list === "consumers" && query.has("stream")) {
    if (stream === undefined) return `Stream ${query.get("stream")} does not exist.`;
    if (query.has("consumer")) return `Consumer ${query.get("consumer")} does not exist.`;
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
  other.href = url.split("#")[0] + location.hash;
  return other;
}

/** A follower learns of deliveries late, and not at all of delivery problems. */
function showHint({ leader, nodes = [] }) {
  const hint = byId("hint");
  const found = nodes.find(({ role }) => role === "Leader");
  hint.hidden = leader !== "elsewhere" || found === undefined;
  const seen = JSON.stringify([found, location.hash]);
  if (hint.hidden || hint.seen === seen) return;
  hint.seen = seen;
  hint.replaceChildren(
    "This node is a follower. Delivery state, mirror lag and MQTT sessions are current only on the leader, ",
    nodeLink(found.id, found.url),
    ".",
  );
}

function showNodes({ nodes = [], node_id }) {
  const section = byId("nodes");
  section.hidden = nodes.length === 0;
  const seen = JSON.stringify([nodes, location.hash]);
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
  const { list, health, node_id, state, release, uptime } = status;
  shownList = list;
  document.body.classList.remove("stale");
  document.body.classList.toggle("follower", status.leader === "elsewhere");
  showHealth(health.level, headlineOf(status));
  const name = status.name || "nats-streaming-deno";
  setText(byId("cluster"), name);
  document.title = node_id === undefined ? name : `${node_id} · ${name}`;
  const node = node_id === undefined ? words(state).toLowerCase() : `node ${node_id}`;
  setText(byId("server"), `${node} · nats-streaming-deno ${release} · up ${uptime}`);
  byId("overview").hidden = list === "live" || status.stream !== undefined || status.about !== undefined;
  showFigures(status);
  showNodes(status);
  showHint(status);
  showProblems(status);
  showTabs(status, query);
  showList(status, query);
  showConsole(status, query);
}

function noteOf({ list, note = "", mqtt, msgs, bytes }) {
  if (list === "sessions" && mqtt) return `${count(mqtt.connected)} connected, ${count(mqtt.queued)} queued`;
  return ["streams", "channels"].includes(list) && msgs > 0
    ? `The server stores ${counted(msgs, "message")} in ${size(bytes)}.`
    : note;
}

function showList(status, query) {
  const { list, rows, stream } = status;
  const isConsumer = list === "consumers" && query.has("consumer");
  const columns = columnsOf(status);
  byId("lists").hidden = false;
  byId("search").hidden = list === "live" || (list === "connections" && !status.isSearchable) || stream !== undefined;
  showDetails(...detailsOf(status, isConsumer));
  showHead(columns, query.get("sort") ?? defaultSort(list));
  showFilters(list, query, stream?.consumers <= ROWS || isConsumer ? {} : status.states);
  showRows(columns, rows, status.now);
  showPager(status.offset, rows.length, status.total);
  byId("table").hidden = rows.length === 0 || isConsumer;
  setText(byId("none"), rows.length > 0 ? "" : emptyText(status, list, query));
  setText(byId("note"), noteOf(status));
}

let timer;
let polls = 0;
let respondedAt = Date.now();

/** Fetches and renders the status. Of several requests in flight, only the latest is rendered. */
async function poll() {
  clearTimeout(timer);
  const number = ++polls;
  const shown = view();
  const query = new URLSearchParams([...shown.query].filter(([name]) => LIST_PARAMETERS.includes(name)));
  query.set("list", shown.list);
  query.set("protocol", "stan");
  query.set("limit", String(ROWS));
  const search = byId("search");
  if (document.activeElement !== search) search.value = query.get("search") ?? "";
  try {
    const response = await fetch(`streaming/statusz?${query}`, { signal: AbortSignal.timeout(15_000) });
    if (!response.ok) throw new Error(await response.text());
    const status = await response.json();
    await Promise.all([loadHistory(), status.login && session.user === undefined && loadSession()]);
    if (status.list === "connections") Object.assign(status, await clusterConnections(status, shown.query, ROWS));
    if (number !== polls) return;
    respondedAt = Date.now();
    render(knownHere(status), shown.query);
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
addEventListener("hashchange", () => {
  byId("dialog").close();
  poll();
});
document.addEventListener("reload", poll);
// A closed dialog must not keep a password or a payload.
byId("dialog").addEventListener("close", ({ target }) => target.open || target.replaceChildren());
document.addEventListener("visibilitychange", () => document.hidden ? clearTimeout(timer) : poll());
// Another tab may have signed in or out.
addEventListener("focus", () => session.user !== undefined && loadSession().then(poll, poll));
addEventListener("keydown", (event) => {
  if (event.key !== "/" || event.target.matches("input, textarea, select")) return;
  event.preventDefault();
  byId("search").focus();
});
poll();
