import assert from "node:assert/strict";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import { byteTextOf } from "../../../protocol/bytes/byte_text.ts";
import { subjectOfTopic } from "../../../protocol/mqtt/mod.ts";
import type { TopicRule } from "../../../protocol/subjects/topic_rules.ts";
import { Permissions } from "../security/mod.ts";
import { AccessRules } from "./access_rules.ts";

const TOPICS = ["d/a", "d/a/b", "d/a.b", "d/*", "d/>", "d/%c", "d//x", "$x/y", "u/ann"];

function readable(patterns: readonly TopicRule[], user: string, clientId: string): string[] {
  const ordered = new AccessRules({ users: [], patterns }).of(user, clientId);
  const permissions = new Permissions({ ordered }, new VirtualClock());
  return TOPICS.filter((topic) => permissions.mayRead(byteTextOf(subjectOfTopic(topic)!), undefined));
}

Deno.test("no name or client id widens a pattern", () => {
  const cases = { "a": ["d/a", "d/a/b"], "a.b": ["d/a.b"], "*": ["d/*"], ">": ["d/>"], "%c": ["d/%c"] };
  for (const name of [...Object.keys(cases), "#", "+", "a/b", "a/#", "/", ""]) {
    const expected = new Map(Object.entries(cases)).get(name) ?? [];
    assert.deepEqual(readable([{ access: "read", filter: "d/%u/#" }], name, "a"), expected, name);
    assert.deepEqual(readable([{ access: "read", filter: "d/%c/#" }], "ann", name), expected, name);
  }
  assert.deepEqual(readable([{ access: "read", filter: "%c/#" }], "ann", "$x"), []);
});

Deno.test("a client id with a slash keeps the user's patterns and its own denials", () => {
  const patterns: TopicRule[] = [{ access: "read", filter: "+/%u" }, { access: "read", filter: "d/a/#" }];
  assert.deepEqual(readable([...patterns, { access: "deny", filter: "d/%c" }], "ann", "a/b"), ["d/a", "u/ann"]);
});
