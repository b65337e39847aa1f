/**
 * The mapping between topics and subjects. A level is a token, an empty level is `/`, and a dot is `//`, as on
 * nats-server. A character that a token cannot have is `/` and two hexadecimal digits. Each topic has one subject, and no
 * two topics share one.
 */

const UNSAFE = /^[*>]$|[^!-~\u0080-\uffff]|\./g;
const ESCAPED = /\/(\/|[0-9A-F]{2})/g;
const SHARE = "$share/";
const RESERVED = /^(\$(SYS|JS|JSC|NRG|MQTT\w*)|_STAN|_GR_)(\.|$)/;

function tokenOf(level: string): string {
  if (level === "") return "/";
  return level.replace(
    UNSAFE,
    (char) => char === "." ? "//" : `/${char.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`,
  );
}

function levelOf(token: string): string {
  if (token === "/") return "";
  return token.replace(ESCAPED, (_, code: string) => code === "/" ? "." : String.fromCharCode(parseInt(code, 16)));
}

/** Returns `undefined` for a text that is no topic name. */
export function subjectOfTopic(topic: string): string | undefined {
  return /^$|[+#\0]/.test(topic) ? undefined : topic.split("/").map(tokenOf).join(".");
}

/** Returns `undefined` for a subject that no topic maps to, such as `a+b` or `a/b`. */
export function topicOfSubject(subject: string): string | undefined {
  const topic = subject.split(".").map(levelOf).join("/");
  return subjectOfTopic(topic) === subject ? topic : undefined;
}

/** Whether a server takes commands on the subject, or reports on it. MQTT clients neither publish nor receive there. */
export function isReservedSubject(subject: string): boolean {
  return RESERVED.test(subject);
}

export interface TopicFilter {
  /** A final `>` also matches the level before it. */
  readonly pattern: string;
  /** The name of a shared subscription, as a token; empty for any other. */
  readonly group: string;
}

/** Returns `undefined` for an invalid filter. */
export function parseFilter(filter: string): TopicFilter | undefined {
  const levels = filter.split("/");
  const isShared = filter.startsWith(SHARE);
  const [, group = ""] = isShared ? levels.splice(0, 2) : [];
  if (levels.join("/") === "" || (isShared && /^$|[+#]/.test(group))) return undefined;
  const isValid = levels.every((level, i) =>
    level === "+" || (level === "#" && i === levels.length - 1) || !/[+#]/.test(level)
  );
  if (!isValid) return undefined;
  const pattern = levels.map((level) => level === "+" ? "*" : level === "#" ? ">" : tokenOf(level)).join(".");
  return { pattern, group: isShared ? tokenOf(group) : "" };
}

/** Returns the NATS patterns that together match what a filter's pattern does. */
export function natsPatternsOf(pattern: string): string[] {
  return pattern.endsWith(".>") ? [pattern, pattern.slice(0, -2)] : [pattern];
}

/** Whether the subject is hidden from a pattern that matches it: a leading wildcard does not match a leading `$`. */
export function isHiddenFrom(pattern: string, subject: string): boolean {
  return subject.startsWith("$") && /^[*>](\.|$)/.test(pattern);
}
