/** A message as one row, which opens to its headers and payload. */

import { indented } from "./status_syntax.js";
import { box, button, bytesOf, make, size, textOf } from "./status_text.js";

const PREVIEW_LENGTH = 160;

const FORMATS = {
  JSON: (bytes) => indented(textOf(bytes)),
  text: textOf,
  hex: (bytes) => Array.from(bytesOf(bytes), (byte) => byte.toString(16).padStart(2, "0")).join(" "),
};

/** A truncated payload can end within a character. */
const isBinary = (text) => /\ufffd.|[^\P{Cc}\s]/su.test(text);

export const timeOf = ({ time }) => time === undefined ? "" : `${time.slice(0, 19).replace("T", " ")} UTC`;

export function previewOf({ bytes }) {
  const text = textOf(bytes.slice(0, 4 * PREVIEW_LENGTH));
  if (isBinary(text)) return make("em", "binary");
  return text.length > PREVIEW_LENGTH ? `${text.slice(0, PREVIEW_LENGTH)}…` : text;
}

/** A message's `channel` is its subject. `actions` returns the buttons of the opened row. */
export function messageRow(message, actions = () => []) {
  const summary = box(
    "summary",
    "",
    box("span", "sequence", String(message.sequence ?? "")),
    box("span", "subject", message.channel),
    box("span", "preview", previewOf(message)),
    box("span", "size", size(message.size)),
    box("span", "time", timeOf(message)),
  );
  const row = box("details", "message", summary);
  row.ontoggle = () => row.children.length === 1 && row.append(messageBody(message, actions(message)));
  return row;
}

export function messageBody({ channel, time, reply, headers = [], bytes, size: length }, actions = []) {
  const payload = make("pre", "", { tabIndex: 0, hidden: length === 0 });
  const text = textOf(bytes);
  const names = Object.keys(FORMATS).filter((name) => length > 0 && (name !== "JSON" || indented(text) !== text));
  const formats = names.map((name) => button(name, () => choose(name)));
  const choose = (name) => {
    payload.textContent = FORMATS[name](bytes);
    for (const each of formats) each.ariaPressed = String(each.textContent === name);
  };
  choose(isBinary(text) ? "hex" : names[0] ?? "text");
  const shown = atob(bytes).length;
  const facts = [
    channel,
    time,
    size(length),
    shown < length && `first ${size(shown)} shown`,
    reply && `reply to ${reply}`,
  ];
  return box(
    "div",
    "opened",
    box("div", "bar", make("small", facts.filter(Boolean).join(" · ")), box("span", "choice", ...formats), ...actions),
    make("pre", headers.join("\n"), { className: "headers", tabIndex: 0, hidden: headers.length === 0 }),
    payload,
  );
}
