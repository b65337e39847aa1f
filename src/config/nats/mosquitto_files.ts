/** Parses Mosquitto's password file and access file. No problem quotes a secret. */
import { parseFilter } from "../../protocol/mqtt/mod.ts";
import { isHash, refusalOfHash } from "../../protocol/accounts/password_hashes.ts";
import type { AccessFile, TopicRule } from "../../protocol/subjects/topic_rules.ts";
import type { NatsProblems } from "./problems.ts";

type Problems = Pick<NatsProblems, "errors" | "warnings">;

const ACCESS = ["read", "write", "readwrite", "deny"] as const;

/** Returns the trimmed lines that are neither empty nor comments, each with its position. */
function linesOf(text: string, path: string): (readonly [line: string, place: string])[] {
  return text.split("\n").map((line, i) => [line.trim(), `${path}:${i + 1}`] as const)
    .filter(([line]) => line !== "" && !line.startsWith("#"));
}

/** A line without a password is skipped, as Mosquitto does. */
export function parsePasswordFile(
  text: string,
  path: string,
  { errors, warnings }: Problems,
): { user: string; password: string }[] {
  const passwords = new Map<string, string>();
  for (const [line, place] of linesOf(text, path)) {
    const colon = line.indexOf(":");
    const [user, hash] = [line.slice(0, colon).trim(), line.slice(colon + 1).trim()];
    const subject = `${place}: the password of ${JSON.stringify(user)}`;
    if (colon <= 0 || hash === "") warnings.push(`${place}: the line is ignored, because it is not "name:hash"`);
    else if (passwords.has(user)) errors.push(`${subject} is given twice: remove one line`);
    else if (isHash(hash)) passwords.set(user, hash);
    else {errors.push(
        `${subject} ${refusalOfHash(hash) ?? 'is not a hash: convert the file with "mosquitto_passwd -U"'}`,
      );}
  }
  return [...passwords].map(([user, password]) => ({ user, password }));
}

export function parseAccessFile(text: string, path: string, { errors }: Problems): AccessFile {
  let topics: TopicRule[] = [];
  const users = new Map([["", topics]]);
  const patterns: TopicRule[] = [];
  for (const [line, place] of linesOf(text, path)) {
    const [keyword, rest] = splitWord(line);
    if (keyword === "user" && rest !== "") {
      users.set(rest, topics = users.get(rest) ?? []);
      continue;
    }
    const rule = keyword === "topic" || keyword === "pattern"
      ? ruleOf(rest)
      : 'expected "user NAME", "topic [ACCESS] FILTER" or "pattern [ACCESS] FILTER"';
    if (typeof rule === "string") errors.push(`${place}: ${rule}`);
    else (keyword === "topic" ? topics : patterns).push(rule);
  }
  return { users: [...users], patterns };
}

/** Returns the problem as a string. */
function ruleOf(text: string): TopicRule | string {
  const [first, rest] = splitWord(text);
  const access = rest === "" ? "readwrite" : ACCESS.find((name) => name === first);
  if (access === undefined) return `invalid access ${JSON.stringify(first)}: use read, write, readwrite or deny`;
  const filter = rest || first;
  // The prefix makes `$share` an ordinary level.
  if (filter !== "" && parseFilter(`a/${filter}`) !== undefined) return { access, filter };
  return `invalid topic filter ${JSON.stringify(filter)}: "+" must be a whole level, and "#" the last one`;
}

function splitWord(text: string): readonly [word: string, rest: string] {
  const space = text.indexOf(" ");
  return space < 0 ? [text, ""] : [text.slice(0, space), text.slice(space + 1).trim()];
}
