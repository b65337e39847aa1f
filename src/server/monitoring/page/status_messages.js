/** Lets signed-in users browse messages, subjects, keys and objects. Data from the server is only ever set as text. */

import { button, byId, count, make, size, whole } from "./status_text.js";

const PREVIEW_LENGTH = 80;
/** The views of each kind of target; the first is the default. */
const VIEWS = {
  channels: ["messages"],
  streams: ["messages", "subjects"],
  buckets: ["keys", "messages"],
  objects: ["objects"],
};
const TITLES = { messages: "Messages", subjects: "Subjects", keys: "Keys", objects: "Objects" };

/** `{ channel, kind, last, command, purge, requeue }`: what is browsed, and how to send commands. */
let target;
/** `cursors` has the start of each page up to the current one. `subject` selects one subject's history. */
let state;
let format = "text";
let latestRequest = 0;
let isLoading = false;

/** Shows the browser for `next`, or hides it and drops its data. */
export function showMessages(next) {
  const previous = target;
  target = next;
  byId("messages").hidden = next === undefined;
  if (next === undefined) {
    latestRequest++;
    byId("messages").replaceChildren();
  } else if (previous?.channel !== next.channel) {
    open({ view: VIEWS[next.kind][0] });
  } else if (previous.version !== next.version && isLive() && !isLoading) {
    void load();
  }
}

/** Only the newest unfiltered messages follow the stream, because the other views need a search on the server. */
const isLive = () => state.view === "messages" && state.filter === "" && state.cursors.at(-1) === undefined;

function open({ view, filter = "", subject, back }) {
  state = { view, filter, subject, back, cursors: [undefined] };
  layOut();
}

function layOut() {
  byId("messages").replaceChildren(toolbar(), make("div"));
  void load();
}

function toolbar() {
  const bar = make("nav");
  const pressed = (element, isPressed) => Object.assign(element, { ariaPressed: String(isPressed) });
  const restart = (change) => (event) => {
    change(event.target.value);
    void load();
  };
  if (state.subject !== undefined) {
    const goBack = () => {
      state = state.back;
      layOut();
    };
    bar.append(button("Back", goBack), make("strong", `History of ${nameOf(state.back.view, state.subject)}`));
  } else {
    bar.append(
      ...VIEWS[target.kind].map((view) => pressed(button(TITLES[view], () => open({ view })), view === state.view)),
    );
  }
  if (state.subject === undefined && target.kind !== "channels") {
    const label = state.view === "messages" ? "Subject or wildcard" : `Search ${state.view}`;
    const onchange = restart((filter) => state = { ...state, filter: filter.trim(), cursors: [undefined] });
    bar.append(
      make("input", "", { type: "search", placeholder: label, ariaLabel: label, value: state.filter, onchange }),
    );
  }
  if (state.view === "messages") {
    const label = "Up to sequence";
    const onchange = restart((to) => state.cursors = Number(to) >= 1 ? [undefined, Math.floor(to)] : [undefined]);
    bar.append(make("input", "", { type: "number", min: 1, placeholder: label, ariaLabel: label, onchange }));
    bar.append(...["text", "JSON", "hex"].map((name) =>
      pressed(
        button(name, () => {
          format = name;
          layOut();
        }),
        format === name,
      )
    ));
  }
  bar.append(button("Refresh", () => load()));
  // A purge would corrupt objects, and would look as if it applied to the selected subject only.
  if (state.view === "messages" && state.subject === undefined && target.kind !== "buckets") {
    bar.append(button("Purge …", () => target.purge()));
  }
  return bar;
}

async function load() {
  const number = ++latestRequest;
  const { view, cursors } = state;
  const filter = state.subject ?? state.filter;
  const cursor = { [view === "messages" ? "to" : "after"]: cursors.at(-1) };
  let content;
  isLoading = true;
  try {
    const request = { channel: target.channel, view, filter: filter || undefined, ...cursor };
    const reply = await target.command("channel.messages", request);
    if (number === latestRequest) content = results(reply);
  } catch (error) {
    content = [make("p", error.message, { role: "alert" })];
  }
  if (number !== latestRequest) return;
  isLoading = false;
  byId("messages").lastChild.replaceChildren(...content);
}

function results({ messages, sizes = [], counts = [], older, total, has_next: hasNext, partial }) {
  const { view, cursors } = state;
  const rows = messages.map((message, i) => ({ ...message, size: sizes[i] ?? message.size, count: counts[i] }));
  const found = total ?? rows.length;
  const noun = found === 1 ? view.slice(0, -1) : view;
  const timeout = view === "messages" ? "Next continues it." : "the list is incomplete.";
  const summary = `${whole.format(found)} ${noun}${partial ? `. The search timed out: ${timeout}` : ""}`;
  const next = view === "messages" ? older : hasNext ? rows.at(-1)?.channel : undefined;
  const turn = (label, isPossible, change) =>
    Object.assign(
      button(label, () => {
        state.cursors = change();
        void load();
      }),
      { disabled: !isPossible },
    );
  const pager = make("p", "", { hidden: cursors.length === 1 && next === undefined });
  pager.append(
    turn("Previous", cursors.length > 1, () => cursors.slice(0, -1)),
    " ",
    turn("Next", next !== undefined, () => [...cursors, next]),
  );
  const body = view === "messages" ? rows.map(messageArticle) : rows.length === 0 ? [] : [table(view, rows)];
  // A requeue would look as if it applied to the selected subject only.
  const hasLetters = view === "messages" && !(state.subject ?? state.filter) && rows.some((row) => row.dead_letter);
  const actions = hasLetters ? [button("Requeue dead letters …", () => target.requeue())] : [];
  return [make("p", summary, { role: "status" }), ...actions, ...body, pager];
}

const bytesOf = (base64) => Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
const textOf = (base64) => new TextDecoder().decode(bytesOf(base64));
const timeOf = ({ time }) => `${time.slice(0, 19).replace("T", " ")} UTC`;

function parsed(text) {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

function payloadText({ bytes }) {
  if (format === "hex") return Array.from(bytesOf(bytes), (byte) => byte.toString(16).padStart(2, "0")).join(" ");
  const text = textOf(bytes);
  const value = format === "JSON" ? parsed(text) : undefined;
  return value === undefined ? text : JSON.stringify(value, null, 2);
}

/** A message's `channel` is its subject. */
function messageArticle(message) {
  const article = make("article");
  const { sequence, channel, time, headers = [] } = message;
  const shown = atob(message.bytes).length;
  const length = size(message.size) + (shown < message.size ? `, first ${size(shown)} shown` : "");
  article.append(make("h3", [sequence, ...target.kind === "channels" ? [] : [channel], time, length].join(" · ")));
  if (headers.length > 0) article.append(make("pre", headers.join("\n"), { className: "headers" }));
  if (shown > 0) article.append(make("pre", payloadText(message)));
  return article;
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

function historyButton({ channel: subject }) {
  const show = () => open({ view: "messages", subject, back: state });
  return Object.assign(button(nameOf(state.view, subject), show), { className: "link" });
}

function valuePreview({ headers = [], bytes }) {
  const marker = headers.find((line) => /^(KV-Operation|Nats-Marker-Reason):/i.test(line));
  if (marker !== undefined) {
    return make("em", /PURGE/i.test(marker) ? "purged" : /MaxAge/.test(marker) ? "expired" : "deleted");
  }
  const text = textOf(bytes);
  return text.length > PREVIEW_LENGTH ? `${text.slice(0, PREVIEW_LENGTH)}…` : text;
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
    ["Subject", "name", historyButton],
    ["Messages", "number", (row) => count(row.count)],
    ["Last sequence", "number", (row) => String(row.sequence)],
    ["Last write", "number", timeOf],
  ],
  keys: [
    ["Key", "name", historyButton],
    ["Value", "wide", valuePreview],
    ["Size", "number", (row) => size(row.size)],
    ["Revision", "number", (row) => String(row.sequence)],
    ["History", "number", (row) => count(row.count)],
    ["Updated", "number", timeOf],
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
