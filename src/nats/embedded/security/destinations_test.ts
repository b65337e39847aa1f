import assert from "node:assert/strict";
import { builtMessage } from "../../../../tests/support/nats/built_message.ts";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import { byteTextOf as text } from "../../../protocol/bytes/byte_text.ts";
import { headerText } from "../messages/header_lines.ts";
import { checkDestinations } from "./destinations.ts";
import { Permissions } from "./permissions.ts";

const RULES = {
  publish: { allow: ["write.>", "$JS.API.STREAM.CREATE.OWN"] },
  subscribe: { allow: ["read.>", "$MQTT.>"], deny: ["read.no"] },
};

function outcomeOf(...parts: Parameters<typeof builtMessage>): string | undefined {
  const result = checkDestinations(
    { permissions: new Permissions(RULES, new VirtualClock()), domainPrefix: text("") },
    builtMessage(...parts),
  );
  if (typeof result === "string") return /not (publish|read)/.exec(result)?.[0];
  return headerText(result).includes("Clients-Only") ? "clients only" : result.provenance?.kind ?? "passed";
}

Deno.test("the server replies only to an inbox, or to a subject that the publisher may use", () => {
  for (const reply of ["", "_INBOX.a", "read.a", "write.a"]) assert.equal(outcomeOf("a", { reply }), "passed");
  assert.equal(outcomeOf("a", { reply: "other" }), "muted");
  assert.equal(outcomeOf("a", { reply: "other", shown: "stored" }), "passed");
});

Deno.test("a schedule needs the permissions for its target and its source", () => {
  const cases = [
    ["Target: write.a", "passed"],
    ["Target: read.a", "not publish"],
    ["Target: $JS.API.STREAM.CREATE.OWN", "not publish"],
    ["Source: read.a", "passed"],
    ["SOURCE: read.*", "not read"],
  ];
  for (const [line, expected] of cases) {
    const header = `Nats-Schedule-${line}`;
    assert.deepEqual([outcomeOf("a", { header }), outcomeOf("a", { header, shown: "stored" })], [expected, "passed"]);
  }
});

Deno.test("a consumer or a stream sends only where its creator could", () => {
  const request = (subject: string, body: object) =>
    outcomeOf(`$JS.API.${subject}`, { reply: "_INBOX.a", body: JSON.stringify(body) });
  const letters = (to: string, filter_subject: string) => ({ filter_subject, metadata: { "nss.dead_letter": to } });
  const cases: [string, object, string][] = [
    ["X", {}, "passed"],
    ["X", { deliver_subject: "_INBOX.b" }, "passed"],
    ["X", { deliver_subject: "write.a" }, "passed"],
    ["X", { deliver_subject: "read.a" }, "clients only"],
    ["X", { deliver_subject: "other" }, "clients only"],
    ["X", { deliver_subject: "read.no" }, "not publish"],
    ["X", { deliver_subject: "$MQTT.a" }, "not publish"],
    ["X", letters("write.a", "read.a"), "passed"],
    ["X", letters("read.a", "read.a"), "not publish"],
    ["X", letters("write.a", "read.*"), "not read"],
  ];
  for (const [stream, config, expected] of cases) {
    assert.equal(request(`CONSUMER.CREATE.${stream}`, { config }), expected, JSON.stringify(config));
  }
  assert.equal(request("STREAM.UPDATE.X", { republish: { dest: "*.no" } }), "not publish");
});
