import assert from "node:assert/strict";
import { checkStart } from "../mod.ts";
import { parseCommandLine } from "../with_files.ts";

/** Returns the MQTT options, or the text of the refusal. */
function read(text: string, ...args: string[]) {
  const parsed = parseCommandLine(["-c", "x.conf", ...args], { read: () => text, env: () => undefined });
  if (parsed.kind !== "run") return parsed.kind === "exit" ? parsed.stderr : "";
  const refusal = checkStart(parsed.options);
  return refusal === undefined ? parsed.options.nats.mqtt! : refusal.hint ?? refusal.line;
}

Deno.test("nats-server's aliases are read, 0 selects a default, and the flag overrides the port", () => {
  const text = 'mqtt { listen: "h:1", ackwait: "2s", api_timeout: "1m", max_inflight: 0, max_queued_bytes: 1KB }';
  const options = read(text, "-js", "-mqtt", "2");
  assert.ok(typeof options === "object");
  const { host, port, ackWait, streamTimeout, maxAckPending, maxQueuedBytes } = options;
  assert.deepEqual([host, port, ackWait, streamTimeout, maxAckPending, maxQueuedBytes], ["h", 2, 2e3, 6e4, 1024, 1024]);
});

Deno.test("an MQTT setting that cannot work is refused by name", () => {
  const refusals = [
    ["mqtt { consumer_replicas: 3 }", /"consumer_replicas" is not supported/],
    ["mqtt { max_ack_pending: 65536 }", /65536 of "max_ack_pending"/],
    ["mqtt { max_sessions: 0 }", /"max_sessions", should be at least 1/],
    ["mqtt { port: 1, js_domain: hub }", /js_domain "hub" is not this server's/],
    ["mqtt { port: 1, no_auth_user: x }", /mqtt no_auth_user: "x"/],
    ['mqtt { port: 1 }\naccounts { "$MQTT": {} }', /reserves the account name/],
    ['mqtt { port: 1 }\nstreaming { nats_server_url: "nats://h:1" }', /embedded NATS server/],
  ] as const;
  for (const [text, expected] of refusals) assert.match(String(read(text, "-js")), expected);
  assert.match(String(read("mqtt { port: 1 }")), /requires JetStream.*add -js/);
});

Deno.test("a queue limit of 0 is no limit", () => {
  const options = read("mqtt { port: 1, max_queued_messages: 0, max_queued_bytes: 0 }", "-js");
  assert.ok(typeof options === "object");
  assert.equal(Math.min(options.maxQueuedMessages, options.maxQueuedBytes), Number.MAX_SAFE_INTEGER);
});
