import assert from "node:assert/strict";
import { builtMessage } from "../../../../tests/support/nats/built_message.ts";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import { byteTextOf as text } from "../../../protocol/bytes/byte_text.ts";
import type { PermissionRules } from "../embedded_nats_options.ts";
import { NatsSubscription, type Target } from "../subjects/mod.ts";
import { Permissions } from "./permissions.ts";

const of = (rules: PermissionRules, clock = new VirtualClock()) => new Permissions(rules, clock);

/** Each is asked twice, because results are cached. */
function assertSplit(may: (each: string) => boolean, allowed: readonly string[], denied: readonly string[]): void {
  for (const each of [...allowed, ...denied]) {
    for (const _ of [1, 2]) assert.equal(may(each), allowed.includes(each), each);
  }
}

Deno.test("a publish needs its permission under every name that it has", () => {
  const allow = ["a.*", "$JS.API.X.*", "$MQTT.publish.>"];
  const user = of({ publish: { allow, deny: ["a.no", "$JS.API.X.no"] } });
  const domain = text("$JS.hub.API.");
  assertSplit(
    (subject) => user.mayPublish(builtMessage(subject), domain),
    [`a.${"x".repeat(300)}`, "$JS.hub.API.X.y", "$MQTT.publish.a.b", "a.b"],
    [
      "\0\0\0",
      "b.b",
      "a.no",
      "$JS.hub.API.X.no",
      "$JS.far.API.X.y",
      "$MQTT.publish.a.no",
      "$MQTT.publish.$MQTT.publish.a.b",
    ],
  );
  assertSplit((each) => user.mayPublishToAll(text(each), domain), ["$JS.hub.API.X.y", "$MQTT.publish.*"], [
    "a.*",
    "b.*",
  ]);
  assert.ok(of({}).mayPublish(builtMessage("any")));
  assert.deepEqual([user.rules.publish?.allow, user.shown.publish?.allow], [allow, allow]);
});

Deno.test("a response permission ends with its count or its time, unless these are unlimited", async () => {
  for (const [max, expires, wait, expected] of [[2, 100, 100, 2], [2, 100, 101, 0], [0, 0, 1e6, 3]] as const) {
    const clock = new VirtualClock();
    const user = of({ responses: { max, expires } }, clock);
    assert.ok(!user.mayPublish(builtMessage("r")));
    user.received(builtMessage("a", { reply: "r" }));
    await clock.advance(wait);
    assert.equal([1, 2, 3].filter(() => user.mayPublish(builtMessage("r"))).length, expected);
  }
});

Deno.test("beyond 4,096 open replies, an expired one is evicted before the oldest", async () => {
  const clock = new VirtualClock();
  const user = of({ responses: { max: 0, expires: 100 } }, clock);
  for (const subject of ["0", "expired"]) user.allowReply(text(subject));
  await clock.advance(101);
  for (let i = 0; i < 4_096; i++) user.allowReply(text(`${i}`));
  assert.ok(user.mayReply(text("0")));
  user.allowReply(text("last"));
  assertSplit((each) => user.mayReply(text(each)), ["1", "last"], ["0"]);
  user.allowReply(text("later"));
  assertSplit((each) => user.mayReply(text(each)), ["2", "later"], ["1"]);
});

Deno.test("an entry with a queue group applies to that group only", () => {
  const user = of({ subscribe: { allow: ["a.*", "b q", "c", "c q"], deny: ["a.no", "a.b r"] } });
  const may = (entry: string) => {
    const [subject = text(""), queue] = entry.split(" ").map((each) => text(each));
    return user.maySubscribe(subject, queue);
  };
  assertSplit(may, ["a.*", "a.b", "a.b q", "b q", "c", "c q"], ["a.>", "a.no", "a.no q", "a.b r", "b", "b r", "c r"]);
  assertSplit((each) => user.mayListen(text(each)), ["a.b", "b"], ["a.no", "d"]);
  assertSplit((each) => user.deniesSome(text(each)), ["a.no", "a.*"], ["a.b", "b.*"]);
  assert.deepEqual(user.deniedTo(text("r")), ["a.no", "a.b"]);
});

Deno.test("the first matching rule of an ordered list decides, and a wildcard does not match a leading $", () => {
  const rules = [["deny", "a.no"], ["read", "a.*"], ["write", "*.w"], ["readwrite", "$b"]] as const;
  const user = of({ ordered: rules.map(([access, pattern]) => ({ access, pattern })) });
  assertSplit((each) => user.mayRead(text(each), undefined), ["a.b", "$b"], ["a.no", "b.w", "c"]);
  assertSplit((each) => user.mayPublishTo(text(each)), ["a.w", "$b"], ["a.no", "a.b", "$a.w"]);
  assertSplit((each) => user.deniesSome(text(each)), ["a.no"], ["a.b", "c"]);
});

Deno.test("a denied payload is withheld under whichever subject it travels", () => {
  const receives = (subscribe: object, message = builtMessage("in"), pattern = ">") =>
    of({ subscribe }).mayReceive(new NatsSubscription({} as Target, text(pattern), undefined, text("1")), message);
  const denying = { deny: ["no"] };
  const restores = ["$JS.SNAPSHOT.RESTORE.S.1", "_STAN.admin.c.restore.stream"];
  assertSplit(
    (each) => receives(denying, builtMessage(each)),
    ["yes", "_STAN.pub.c.yes", "$MQTT.publish.yes", "$JS.other"],
    ["no", "_STAN.pub.c.no", "$MQTT.publish.no", ...restores],
  );
  for (const deny of [[], ["_INBOX.>"]]) assertSplit((each) => receives({ deny }, builtMessage(each)), restores, []);
  assertSplit((shown) => receives(denying, builtMessage("in", { shown }), "in"), ["yes"], ["no"]);
  const replyWith = (source: string) =>
    Object.assign(builtMessage("in"), { provenance: { kind: "reply", sources: [source] } });
  assertSplit((source) => receives(denying, replyWith(source)), ["yes"], ["no", "*", ">"]);
  assertSplit((each) => receives({ allow: ["$MQTT.>", "yes"] }, builtMessage(`$MQTT.publish.${each}`)), ["yes"], [
    "no",
  ]);
});

for (const [most, hasManyClients] of [[128, false], [8, true]] as const) {
  Deno.test(`at most ${most} results of publishes are cached (many clients: ${hasManyClients})`, () => {
    const user = of({ publish: { allow: ["$JS.API.X"] } });
    // A cached result does not depend on the prefix, which shows whether it is still there.
    const isCached = () => user.mayPublishTo(text("$JS.hub.API.X"));
    user.mayPublishTo(text("$JS.hub.API.X"), text("$JS.hub.API."));
    for (let i = 1; i < most; i++) user.mayPublish(builtMessage(`${i}`), undefined, { hasManyClients });
    assert.ok(isCached());
    user.mayPublish(builtMessage("more"), undefined, { hasManyClients });
    assert.ok(!isCached());
  });
}

Deno.test("a used response permission is not kept", () => {
  const user = of({ responses: { max: 1, expires: 100 } }, new VirtualClock());
  user.allowReply(text("open"));
  for (let i = 0; i < 5_000; i++) {
    user.allowReply(text(`${i}`));
    assert.ok(user.mayReply(text(`${i}`)));
  }
  assert.ok(user.mayReply(text("open")));
});
