import assert from "node:assert/strict";
import type { AdminDependencies } from "./dependencies.ts";
import { restoreCommands } from "./restorations.ts";
import { readHead } from "./restored_stream.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { AdminRequest, BadAdminRequest } from "./admin_request.ts";

Deno.test("a restored channel must leave safe integers for future sequences", async () => {
  const commands = restoreCommands({ machine: {} } as AdminDependencies);
  const response = await commands["restore.channel"]!(
    new AdminRequest({ channel: "foo", after: Number.MAX_SAFE_INTEGER }),
  );
  assert.deepEqual(response, { kind: "refused", text: "no channel's messages are numbered up to 9007199254740991" });
});

Deno.test("a repeated restore command recognises the lost messages that it already restored", async () => {
  const channel = { name: "foo", incarnation: 1, last: 5, lastTimestamp: 1_000n };
  const parts = { machine: { state: { channels: new Map([["foo", channel]]) } } } as unknown as AdminDependencies;
  const twoLost = new Uint8Array(8);
  const command = new AdminRequest({ channel: "foo", incarnation: 1, last_seq: 3 }, twoLost);
  assert.deepEqual(await restoreCommands(parts)["restore.messages"]!(command), { kind: "done", what: {} });
});

Deno.test("a configuration that could not be applied is refused before anything is committed", async () => {
  const channel = { name: "foo", incarnation: 1, last: 0 };
  const parts = {
    journal: {},
    machine: { state: { channels: new Map([["foo", channel]]) } },
  } as unknown as AdminDependencies;
  const commands = restoreCommands(parts);
  const durable = { channel: "foo", incarnation: 1, last_sent: 0, pending: [], durable_name: "d", max_inflight: 1 };
  for (
    const text of ["{", "[".repeat(9_000), '{"name":"S","subjects":["a b"],"filter_subject":"a b"}', '{"backoff":1}']
  ) {
    const stream = new AdminRequest({ channel: "bar", after: 0, stream: text });
    await assert.rejects(async () => await commands["restore.channel"]!(stream), BadAdminRequest);
    const consumer = new AdminRequest({ ...durable, ack_wait: 1, consumer: "c", group: "c", config: text });
    await assert.rejects(async () => await commands["restore.durable"]!(consumer), /not valid JSON|is invalid/);
  }
});

Deno.test("a stream's configuration or state that could not be loaded is refused before anything is committed", () => {
  const config = { name: "S" };
  const heads = [{ config: { name: "S", subjects: ["a b"] } }, { config, state: {} }, { config, consumers: [{}] }];
  for (const text of ["{", "[".repeat(9_000), ...heads.map((head) => JSON.stringify({ ...head, last_seq: 0 }))]) {
    assert.throws(() => readHead(new TextEncoder().encode(text), new VirtualClock()), /not valid JSON|invalid/);
  }
});
