/**
 * The mapping between topics and subjects. A level is a token, an empty level is `/`, and a dot is `//`, as on
 * nats-server. A character that a token cannot have is `/` and two hexadecimal digits. Each topic has one subject, and no
 * two topics share one.
 */

const UNSAFE = /^[*>]$|[^!-~\u0080-\uffff]|\./g;
const ESCAPED = /\/(\/|[0-9A-F]{2})/g;
/** Topics and filters without any of this differ from their subjects only in the separator and the wildcards. */
const IRREGULAR = /^\/|\/\/|\/$|[*>.]|[^!-~\u0080-\uffff]/;
const MISPLACED_WILDCARD = /[^/][+#]|\+[^/]|#[^]/;
const SHARE = "$share/";
const RESERVED = /^(\$(SYS|JS|JSC|NRG|MQTT\w*)|_STAN|_GR_)(\.|$)/;
/** The inboxes of NATS clients, and the reply subjects of requests between accounts. */
const REPLIES = /^(_INBOX[^.]*|_R_)\./;

function tokenOf(level: string): string {
  if (level === "") return "/";
  if (level.search(UNSAFE) < 0) return level;
  return level.replace(
    UNSAFE,
    (char) => char === "." ? "//" : `/${char.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`,
  );
}

function levelOf(token: string): string {
  if (token === "/") return "";
  if (!token.includes("/")) return token;
  return token.replace(ESCAPED, (_, code: string) => code === "/" ? "." : String.fromCharCode(parseInt(code, 16)));
}

/** Returns `undefined` for a text that is no topic name. */
export function subjectOfTopic(topic: string): string | undefined {
  if (/^$|[+#\0]/.test(topic)) return undefined;
  return IRREGULAR.test(topic) ? topic.split("/").map(tokenOf).join(".") : topic.replaceAll("/", ".");
}

/** Returns `undefined` for a subject that no topic maps to, such as `a+b` or `a/b`. */
export function topicOfSubject(subject: string): string | undefined {
  const topic = subject.includes("/") ? subject.split(".").map(levelOf).join("/") : subject.replaceAll(".", "/");
  return subjectOfTopic(topic) === subject ? topic : undefined;
}

/** Whether a server takes commands on the subject, or reports on it. MQTT clients neither publish nor receive there. */
export function isReservedSubject(subject: string): boolean {
  return RESERVED.test(subject);
}

/** Whether a filter's pattern may match the broker's own topics, which are the only ones below `$SYS` that it delivers. */
export function isBrokerPattern(pattern: string): boolean {
  return /^\$SYS\.(broker|[*>])(\.|$)/.test(pattern);
}

/** Whether a Mosquitto bridge reports its state on the subject. No other subject below `$SYS` can be published. */
export function isBridgeState(subject: string): boolean {
  return subject.startsWith("$SYS.") && /^\$SYS\.broker\.connection\.[^.]+\.state$/.test(subject);
}

export interface TopicFilter {
  /** A final `>` also matches the level before it. */
  readonly pattern: string;
  /** The name of a shared subscription, as a token; empty for any other. */
  readonly group: string;
}

/** Returns `undefined` for an invalid filter. */
export function parseFilter(filter: string): TopicFilter | undefined {
  const [prefix = "", group] = filter.startsWith(SHARE) ? /^\$share\/([^/+#]+)\//.exec(filter) ?? [filter] : [];
  const levels = filter.slice(prefix.length);
  if (levels === "" || MISPLACED_WILDCARD.test(levels)) return undefined;
  const tokens = IRREGULAR.test(levels) ? levels.split("/").map(tokenOf).join(".") : levels.replaceAll("/", ".");
  return { pattern: tokens.replaceAll("+", "*").replace("#", ">"), group: group === undefined ? "" : tokenOf(group) };
}

/** Returns the NATS patterns that together match what a filter's pattern does. */
export function natsPatternsOf(pattern: string): string[] {
  return pattern.endsWith(".>") ? [pattern, pattern.slice(0, -2)] : [pattern];
}

/** Whether the subject is hidden from a pattern that matches it: a leading wildcard matches no leading `$`, and no inbox. */
export function isHiddenFrom(pattern: string, subject: string): boolean {
  return (subject.startsWith("$") || REPLIES.test(subject)) && /^[*>](\.|$)/.test(pattern);
}
