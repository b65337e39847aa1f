import assert from "node:assert/strict";
import { MachineDriver } from "../../../../tests/support/machine/machine_driver.ts";
import type { ConsumerConfig } from "../../../protocol/jetstream/mod.ts";
import { refusalOfReplicatedConsumer, refusalOfReplicatedStream } from "./replicated_assets.ts";
import { asStream } from "../../../streaming/mod.ts";

Deno.test("max_ha_assets refuses only what adds a replicated stream or consumer", () => {
  const driver = new MachineDriver();
  driver.stream();
  const channel = driver.channel("foo");
  const stream = channel.stream!.config = { ...channel.stream!.config, num_replicas: 3 };
  const replicated = driver.consumer("replicated").config;
  const single = driver.consumer("single", { num_replicas: 1 }).config;
  const codesAt = (max_ha_assets: number) => {
    const deps = { machine: driver.machine, serverLimits: { max_ha_assets } };
    const consumers: ConsumerConfig[] = [
      { ...replicated, name: "new" },
      { ...single, name: "single", num_replicas: 3 },
      { ...replicated, name: "replicated" },
      { ...single, name: "new" },
      { name: "ephemeral", num_replicas: 0 } as ConsumerConfig,
    ];
    const streams = [{ ...stream, name: "new" }, stream, { ...stream, name: "new", num_replicas: 1 }];
    return [
      streams.map((config) => refusalOfReplicatedStream(deps, config)?.err_code ?? 0),
      consumers.map((config) => refusalOfReplicatedConsumer(deps, asStream(channel), config)?.err_code ?? 0),
    ];
  };
  assert.deepEqual(codesAt(2), [[10005, 0, 0], [10023, 10023, 0, 0, 0]]);
  for (const limit of [3, 0, -1]) assert.deepEqual(codesAt(limit), [[0, 0, 0], [0, 0, 0, 0, 0]]);
});
