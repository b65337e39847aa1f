/** Formats numbers, sizes and ages, and creates elements that contain plain text. */

export const byId = (id) => document.getElementById(id);

export function make(tag, text = "", properties = {}) {
  return Object.assign(document.createElement(tag), { textContent: text }, properties);
}

export const button = (text, onclick) => make("button", text, { type: "button", onclick });

export const words = (state) => state.replaceAll("_", " ");

export const whole = new Intl.NumberFormat("en");
const short = new Intl.NumberFormat("en", { maximumSignificantDigits: 3, notation: "compact" });

export function count(value) {
  return value < 100_000 ? whole.format(value) : short.format(value);
}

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
