import assert from "node:assert/strict";
import { MemoryNetwork } from "../../../tests/support/virtual/memory_network.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { parseCommandLine } from "../../config/with_files.ts";
import { silentLog } from "../../ports/log.ts";
import type { System } from "../../compose/registry.ts";
import { CommandFailed } from "../command.ts";
import { StreamingPublisher } from "./streaming_publisher.ts";

Deno.test("an unreachable NATS server fails like a missing reply, so that the publish is retried", async () => {
  const parsed = parseCommandLine(["-nats_server", "nats://1.1.1.1:4222"], { read: () => "", env: () => undefined });
  assert.ok(parsed.kind === "run");
  const system = {
    network: new MemoryNetwork().host("1.1.1.2"),
    clock: new VirtualClock(),
    random: new SeededRandom(1),
    log: silentLog,
  } as unknown as System;
  await assert.rejects(StreamingPublisher.connect(parsed.options, system, "me"), (error: unknown) => {
    return error instanceof CommandFailed && error.code === 2;
  });
});
