/** Lets signed-in users browse messages, subjects, keys and objects. Data from the server is only ever set as text. */

import { addressWith } from "./status_address.js";
import {
  deleteKey,
  deleteMessage,
  editKey,
  purgeChannel,
  purgeStream,
  requeueAll,
  requeueOne,
} from "./status_changes.js";
import { action, field, valuesOf } from "./status_dialog.js";
import { messageRow, previewOf, timeOf } from "./status_payload.js";
import { readPage } from "./status_reader.js";
import { command, session } from "./status_session.js";
import { boundsOf } from "./status_syntax.js";
import { box, button, byId, count, counted, hasChanged, make, size, textOf, whole } from "./status_text.js";

/** The views of each kind of indexed stream; the first is the default. */
const VIEWS = { streams: ["messages", "subjects"], buckets: ["keys", "messages"], objects: ["objects"] };
const TITLES = { messages: "Messages", subjects: "Subjects", keys: "Keys", objects: "Objects" };
/** The parameters of a search in the URL. */
const NO_SEARCH = { filter: "", text: "", before: "", to: "", after: "" };

/** The stream or channel. `isOwn` if the user's JetStream requests reach it. */
let target;
let state;
/** The user who has been denied the admin command. The server logs each denial, so it is not repeated. */
let deniedUser;
let latestRequest = 0;
let isLoading = false;

const viewsOf = ({ indexed, kind }) => indexed ? VIEWS[kind] : ["messages"];
const go = (changes) => location.hash = addressWith(changes);

/** Shows the browser for `next`, or hides it and drops its data. */
export function showMessages(next, query) {
  const section = byId("messages");
  const previous = target;
  target = next;
  section.hidden = next === undefined;
  state = next && {
    ...Object.fromEntries(Object.keys(NO_SEARCH).map((name) => [name, query.get(name) ?? ""])),
    view: viewsOf(next).find((view) => view === query.get("view")) ?? viewsOf(next)[0],
  };
  if (hasChanged(section, next && [next.channel, session.user, state])) {
    latestRequest++;
    const focused = section.querySelector("input:focus")?.name;
    section.replaceChildren(...next ? [toolbar(), box("div", "", make("p", "Loading …"))] : []);
    section.querySelector(`[name=${focused}]`)?.focus();
    if (next !== undefined) void load();
  } else if (next !== undefined) {
    const hasNews = section.version !== versionOf(next) && isLive() && !isLoading;
    const isHeld = section.lastChild.querySelector("[open], [role=alert], :focus") !== null;
    if (previous.generation !== next.generation || (hasNews && !isHeld)) void load();
  }
}

const versionOf = ({ last, msgs }) => `${last} ${msgs}`;

/** Up to this number, listing the subjects is cheap. */
const FEW_SUBJECTS = 1_000;

/** Only a view that needs no long search follows the stream. */
const isLive = () =>
  state.view === "messages"
    ? Object.keys(NO_SEARCH).every((name) => state[name] === "")
    : target.num_subjects <= FEW_SUBJECTS;

function toolbar() {
  const views = viewsOf(target).map((view) =>
    Object.assign(button(TITLES[view], () => go({ ...NO_SEARCH, view })), { ariaPressed: String(view === state.view) })
  );
  const input = (label, name, properties) => field(label, name, { type: "search", value: state[name], ...properties });
  const fields = state.view !== "messages" ? [input(`Search ${state.view}`, "filter")] : [
    ...target.kind === "channels" ? [] : [input("Subject or wildcard", "filter")],
    input("Payload or header contains", "text"),
    input("Before (UTC)", "before", { type: "datetime-local", step: 1 }),
    input("Up to sequence", "to", { type: "number", min: 1 }),
  ];
  const form = box("form", "bar", box("span", "choice", ...views), ...fields, make("button", "Search"));
  const typed = () => {
    const { filter = "", text = "", before = "", to = "" } = valuesOf(form);
    return { filter: filter.trim(), text, before, to, after: "" };
  };
  // A field shows nothing for a value of the address that it cannot read.
  const unread = new Set(["filter", "text", "before", "to"].filter((name) => state[name] && !valuesOf(form)[name]));
  form.oninput = ({ target }) => unread.delete(target.name);
  const checked = () => {
    const [name] = unread;
    if (name !== undefined) throw new Error(`The address has an invalid "${name}". Press Search to remove it.`);
    // An incomplete date or number has the value of an empty field.
    const invalid = form.querySelector("input:invalid");
    if (invalid !== null) throw new Error(`${invalid.labels[0].textContent}: ${invalid.validationMessage}`);
    return typed();
  };
  form.onsubmit = (event) => {
    event.preventDefault();
    if (Object.entries(typed()).every(([name, value]) => state[name] === value)) void load();
    else go(typed());
  };
  // A purge would corrupt objects, and a bucket's watchers would not learn of it.
  if (state.view === "messages" && ["streams", "channels"].includes(target.kind)) {
    form.append(action("Purge …", () => purge(target, checked()), "danger"));
  }
  return form;
}

/** Uses the fields as they are typed, also before a search. What a purge cannot honour stops it. */
async function purge(stream, search) {
  if (search.text !== "") {
    throw new Error("A purge cannot select by payload. Clear that field, or delete single messages.");
  }
  if (search.filter !== "" && !stream.isOwn) {
    throw new Error("Only a user of the stream's account can purge by subject.");
  }
  const last = search.before === ""
    ? Math.min(stream.last, boundsOf(search).to ?? Infinity)
    : (await read({ ...search, view: "messages" })).to;
  if (!(last >= stream.first)) throw new Error("There are no such messages.");
  if (stream.isOwn) purgeStream(stream, search.filter, last);
  else purgeChannel(stream, last);
}

/** `after` is where a later page begins: a subject, or a sequence among messages. */
async function read({ view, filter, text, before, to, after }) {
  const stream = target;
  const request = { view, filter: filter || undefined, text: text || undefined };
  if (view === "messages") Object.assign(request, boundsOf({ before, to: after || to }));
  else request.after = after || undefined;
  // Admin commands do not reach the server from other accounts, except from the system account.
  if (stream.isOwn && (stream.account !== undefined || deniedUser === session.user)) {
    return await readPage(stream, request, (subject) => nameOf(view, subject));
  }
  try {
    const reply = await command("channel.messages", { channel: stream.channel, ...request });
    if ((text || before) && reply.to === undefined) throw new Error("The leader's release cannot search: upgrade it.");
    return reply;
  } catch (error) {
    if (error.status !== 403 || !stream.isOwn) throw error;
    deniedUser = session.user;
    return await readPage(stream, request, (subject) => nameOf(view, subject));
  }
}

async function load() {
  const number = ++latestRequest;
  const section = byId("messages");
  let content;
  isLoading = true;
  section.version = versionOf(target);
  try {
    const reply = await read(state);
    if (number === latestRequest) content = results(reply);
  } catch (error) {
    content = [make("p", error.message, { role: "alert" })];
  }
  if (number !== latestRequest) return;
  isLoading = false;
  section.lastChild.replaceChildren(...content);
}

function messageActions(message) {
  return [
    message.dead_letter && action("Publish again", () => requeueOne(target, message)),
    target.isOwn && target.kind === "streams" &&
    action("Delete message", () => deleteMessage(target, message), "danger"),
  ].filter(Boolean);
}

function results({ messages, sizes = [], counts = [], older, total, has_next: hasNext, partial, to }) {
  const { view, after } = state;
  const rows = messages.map((message, i) => ({ count: counts[i], ...message, size: sizes[i] ?? message.size }));
  const timeout = view === "messages"
    ? ` at sequence ${whole.format(older)}: Next continues it.`
    : ": the list is incomplete.";
  const summary = counted(total ?? rows.length, view.slice(0, -1)) +
    (partial ? `. The search timed out${timeout}` : "");
  const next = view === "messages" ? older : hasNext && rows.at(-1)?.channel;
  const bar = box("div", "bar", make("small", summary, { role: "status" }));
  // A requeue would look as if it applied to the matches only.
  if (view === "messages" && !state.filter && !state.text && rows.some((row) => row.dead_letter)) {
    bar.append(action("Requeue dead letters …", () => requeueAll(target, to ?? target.last)));
  }
  if (after !== "") bar.append(button("First", () => go({ after: "" })));
  if (next) bar.append(button("Next", () => go({ after: next })));
  const body = view === "messages"
    ? rows.map((row) => messageRow(row, messageActions))
    : rows.length === 0
    ? []
    : [table(view, rows)];
  return [...body, bar];
}

function parsed(text) {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

function nameOf(view, subject) {
  if (view === "keys") return subject.split(".").slice(2).join(".");
  if (view !== "objects") return subject;
  const encoded = subject.split(".")[3];
  try {
    return textOf(encoded.replaceAll("-", "+").replaceAll("_", "/"));
  } catch {
    return encoded;
  }
}

function historyLink({ channel: filter }) {
  return make("a", nameOf(state.view, filter), { href: addressWith({ ...NO_SEARCH, view: "messages", filter }) });
}

const markerOf = ({ headers = [] }) => headers.find((line) => /^(KV-Operation|Nats-Marker-Reason):/i.test(line));

function valuePreview(row) {
  const marker = markerOf(row);
  if (marker === undefined) return previewOf(row);
  return make("em", /PURGE/i.test(marker) ? "purged" : /MaxAge/.test(marker) ? "expired" : "deleted");
}

function keyActions(row) {
  if (!target.isOwn || target.mirror) return "";
  const key = nameOf("keys", row.channel);
  const link = (verb, open) =>
    Object.assign(action(verb, () => open(target, key, row), "link"), { ariaLabel: `${verb} key ${key}` });
  return box("span", "", link("Edit", editKey), markerOf(row) === undefined ? link("Delete", deleteKey) : "");
}

/** Any client can write an object's metadata, so each field is checked. */
function objectField(name, show) {
  return ({ bytes }) => {
    const info = parsed(textOf(bytes));
    if (info?.deleted === true) return name === "size" ? make("em", "deleted") : "";
    const value = info?.[name];
    const isValid = show === String ? typeof value === "string" : typeof value === "number";
    return isValid ? show(value) : "";
  };
}

/** Each column: title, CSS class, cell. */
const TABLES = {
  subjects: [
    ["Subject", "name", historyLink],
    ["Messages", "number", (row) => count(row.count)],
    ["Last sequence", "number", (row) => String(row.sequence)],
    ["Last write", "number", timeOf],
  ],
  keys: [
    ["Key", "name", historyLink],
    ["Value", "wide", valuePreview],
    ["Size", "number", (row) => size(row.size)],
    ["Revision", "number", (row) => String(row.sequence)],
    ["History", "number", (row) => count(row.count)],
    ["Updated", "number", timeOf],
    ["Actions", "number", keyActions],
  ],
  objects: [
    ["Object", "name", (row) => nameOf("objects", row.channel)],
    ["Description", "wide", objectField("description", String)],
    ["Size", "number", objectField("size", size)],
    ["Chunks", "number", objectField("chunks", count)],
    ["Updated", "number", timeOf],
  ],
};

function table(view, rows) {
  const element = make("table");
  element.createTHead().insertRow().append(
    ...TABLES[view].map(([title, className]) => make("th", title, { className, scope: "col" })),
  );
  const body = element.createTBody();
  for (const row of rows) {
    body.insertRow().append(...TABLES[view].map(([title, className, contentOf]) => {
      const cell = make("td", "", { className });
      cell.dataset.label = title;
      cell.append(contentOf(row));
      return cell;
    }));
  }
  return element;
}
