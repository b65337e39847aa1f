/** Converts between what users type or read and what the protocols need. These functions use no browser API. */

/**
 * Returns a line for a POSIX shell, or "" if no line would pass the same text to the program. `words` are the page's
 * own. Users' text belongs in `operands`, or after the "=" of one of the `flags`.
 */
export function commandLine(words, operands, flags = []) {
  const texts = operands.map(String);
  // `nats` drops every "--", and a terminal acts on pasted control characters.
  if (texts.includes("--") || /[^\P{Cc}\n]/u.test([...texts, ...flags].join(""))) return "";
  // Before "--", `nats` reads "-x" as a flag and replaces "@x" with the lines of that file.
  const rest = texts.some((text) => /^[-@]/.test(text)) ? [...flags, "--", ...texts] : [...texts, ...flags];
  const quoted = (word) => /^(?!=)[\w.,:=/@+-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
  return [words, ...rest.map(quoted)].join(" ");
}

/** `nats` takes an empty operand as missing: it prompts, reads its input, or deletes a bucket in place of a key. */
export const nats = (verb, operands, flags) =>
  operands.includes("") ? "" : commandLine(`nats ${verb}`, operands, flags);

/** `verb` is "pub" or "request". Both expand templates, which cannot be turned off for headers. */
export function natsMessage(verb, message) {
  const { subject, data, headers = [] } = message;
  if (subject === "" || headers.some((line) => line.includes("{{"))) return "";
  const flags = headers.map((line) => `--header=${line}`);
  if (`${subject} ${data}`.includes("{{")) flags.push("--no-templates");
  return commandLine(`nats ${verb}`, [subject, data], flags);
}

export const natsJson = (subject, body) => natsMessage("request", { subject, data: JSON.stringify(body) });
export const natsApi = (verb, body) => natsJson(`$JS.API.${verb}`, body);

/** A number with one of `units`, which are in descending order. */
function measure(units, example) {
  return {
    format(value) {
      const [unit, factor] = units.find(([, each]) => value % each === 0) ?? units.at(-1);
      return value > 0 ? `${value / factor}${unit}` : "";
    },
    parse(text) {
      const [, number, unit] = /^(\d+(?:\.\d+)?) ?([a-z]*)$/.exec(text.toLowerCase().replace(/ib$/, "b")) ?? [];
      const found = units.find(([name]) => name.toLowerCase() === unit);
      if (found === undefined) throw new Error(`"${text}" is not valid: write it like ${example}`);
      return Math.round(number * found[1]);
    },
  };
}

export const DURATION = measure(
  [["d", 864e11], ["h", 36e11], ["m", 6e10], ["s", 1e9], ["ms", 1e6]],
  "30s, 5m, 2h or 7d",
);
export const BYTES = measure([["TB", 2 ** 40], ["GB", 2 ** 30], ["MB", 2 ** 20], ["KB", 1024], ["", 1]], "512MB");
export const COUNT = measure([["", 1]], "1000");
export const TEXT = { format: (value = "") => String(value), parse: (text) => text };
export const LIST = { format: (value) => [value ?? []].flat().join(" "), parse: (text) => text.split(/,?\s+/) };

/** Indents JSON without converting its values, because that would round large numbers. Other text is returned as it is. */
export function indented(text) {
  try {
    JSON.parse(text);
  } catch {
    return text;
  }
  let depth = 0;
  const line = (change) => `\n${"  ".repeat(Math.min(32, depth += change))}`;
  return text.replace(/"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g, (token) => {
    if (token === "{" || token === "[") return token + line(1);
    if (token === "}" || token === "]") return line(-1) + token;
    return token === "," ? `,${line(0)}` : token === ":" ? ": " : token.trim();
  });
}

/** Returns the subjects that match what an MQTT topic or filter does. */
export function subjectsOfTopic(topic) {
  if (/[^/][+#]|\+[^/]|#./s.test(topic)) throw new Error('"+" must be a whole level, and "#" the whole last level');
  const escaped = (char) => char === "." ? "//" : `/${char.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`;
  const tokens = topic.split("/").map((level) => level.replace(/^[*>]$|[^!-~\u0080-\uffff]|\./g, escaped) || "/");
  const subject = tokens.join(".").replaceAll("+", "*").replace("#", ">");
  return topic.endsWith("/#") ? [subject, subject.slice(0, -2)] : [subject];
}

export function topicOfSubject(subject) {
  const plain = (_, code) => code === "/" ? "." : String.fromCharCode(parseInt(code, 16));
  return subject.split(".").map((token) => token === "/" ? "" : token.replace(/\/(\/|[0-9A-F]{2})/g, plain)).join("/");
}

export function matches(filter, subject) {
  const [wanted, tokens] = [filter.split("."), subject.split(".")];
  return (wanted.at(-1) === ">" ? tokens.length >= wanted.length : tokens.length === wanted.length) &&
    wanted.every((token, i) => token === "*" || token === ">" || token === tokens[i]);
}

/** Converts the bounds of a search. One that is invalid throws, because ignoring it would select more. */
export function boundsOf({ before = "", to = "" }) {
  const time = new Date(`${before}Z`);
  // A date such as February 30 would be read as one in March.
  const isTime = /^\d{4}-\d\d-\d\dT\d\d:\d\d/.test(before) && time.toJSON()?.startsWith(before.slice(0, 16));
  if (before !== "" && !isTime) throw new Error(`"${before}" is not valid: give a date and a time.`);
  if (to !== "" && !(Number.isSafeInteger(Number(to)) && to >= 1)) throw new Error(`"${to}" is not a sequence.`);
  return { time: isTime ? time.toJSON() : undefined, to: Number(to) || undefined };
}
