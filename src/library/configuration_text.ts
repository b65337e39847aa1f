/** Writes a configuration object in the language of configuration files, so that the same code checks both. */
import { messageOf, StartFailed } from "../protocol/errors.ts";

/** Throws StartFailed. */
export function configurationText(configuration: unknown): string {
  if (typeof configuration === "string") return configuration;
  if (typeof configuration !== "object" || configuration === null || Array.isArray(configuration)) {
    throw new StartFailed('option "configuration" must be the text of a configuration file, or an object');
  }
  try {
    // The language includes JSON, except for the escapes of control characters.
    const json = JSON.stringify(configuration, checked, 2);
    return json.replace(/\\(u00|.)/g, (escape) => ESCAPES.get(escape) ?? escape) + "\n";
  } catch (cause) {
    throw new StartFailed(`option "configuration": ${messageOf(cause)}`, 1, { cause });
  }
}

const ESCAPES = new Map([["\\u00", "\\x"], ["\\b", "\\x08"], ["\\f", "\\x0c"]]);

/** JSON would leave other values out. A password from an unset variable would then mean no password. */
function checked(key: string, value: unknown): unknown {
  const isValid = typeof value === "object" && value !== null
    ? [Object.prototype, Array.prototype, null].includes(Object.getPrototypeOf(value))
    : typeof value === "string" || typeof value === "boolean" || Number.isFinite(value);
  if (isValid) return value;
  throw new Error(`${JSON.stringify(key)} is ${String(value)}: give a string, number, boolean, array or plain object`);
}
