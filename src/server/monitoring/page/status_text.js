/** Formats numbers, sizes and ages, and creates elements that contain plain text. */

export const byId = (id) => document.getElementById(id);

export function make(tag, text = "", properties = {}) {
  return Object.assign(document.createElement(tag), { textContent: text }, properties);
}

export function box(tag, className, ...children) {
  const element = make(tag, "", className === "" ? {} : { className });
  element.append(...children);
  return element;
}

export function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

/** Whether `state` differs from the last call's. An element that is not rebuilt keeps the focus and the selection. */
export function hasChanged(element, state) {
  const before = element.seen;
  element.seen = JSON.stringify([state]);
  return element.seen !== before;
}

export const bytesOf = (base64) => Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
export const textOf = (base64) => new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytesOf(base64));

/** Returns a message's payload if it is complete, and a text area would not change it. */
export function exactText({ bytes, size }) {
  const text = textOf(bytes);
  return atob(bytes).length === size && !/[\ufffd\r\0]/.test(text) ? text : undefined;
}

export const button = (text, onclick) => make("button", text, { type: "button", onclick });

export const words = (state) => state.replaceAll("_", " ");

export const whole = new Intl.NumberFormat("en");
const short = new Intl.NumberFormat("en", { maximumSignificantDigits: 3, notation: "compact" });

export function count(value) {
  return value < 100_000 ? whole.format(value) : short.format(value);
}

export const counted = (number, noun) => `${whole.format(number)} ${noun}${number === 1 ? "" : "s"}`;

export function rate(value) {
  if (value === undefined) return "…";
  return `${value === 0 || value >= 10 ? count(Math.round(value)) : value.toFixed(1)}/s`;
}

export function size(bytes) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  let unit = 0;
  for (; bytes >= 1024 && unit < 5; unit++) bytes /= 1024;
  return `${unit === 0 || bytes >= 99.5 ? Math.round(bytes) : bytes.toFixed(1)} ${units[unit]}`;
}

/** Formats a configured duration in nanoseconds in the largest unit that divides it. */
export function duration(nanos) {
  const seconds = nanos / 1e9;
  const [length, unit] = [[86_400, "d"], [3_600, "h"], [60, "min"]].find(([each]) => seconds % each === 0) ?? [1, "s"];
  return `${seconds / length} ${unit}`;
}

/** Formats the time since `time`. */
export function age(time, now) {
  if (time === undefined) return "";
  const seconds = Math.max(0, Math.round((now - time) / 1000));
  if (seconds < 100) return `${seconds} s`;
  if (seconds < 6_000) return `${Math.round(seconds / 60)} min`;
  return seconds < 172_800 ? `${Math.round(seconds / 3_600)} h` : `${Math.round(seconds / 86_400)} d`;
}
