/** An account without streams and requests gives up its service, on a virtual clock. */
import assert from "node:assert/strict";
import { builtIns } from "../../../src/compose/built_ins.ts";
import type { Nats, System } from "../../../src/compose/registry.ts";
import { serve } from "../../../src/compose/serve.ts";
import { effectiveOptions } from "../../../src/config/mod.ts";
import { parseCommandLine } from "../../../src/config/with_files.ts";
import { UNLIMITED_ACCOUNT } from "../../../src/protocol/jetstream/account_limits.ts";
// Virtual time does not wait for a module that the server loads on demand.
import "../../../src/server/jetstream/mod.ts";
import { MemoryNet } from "../../support/virtual/memory_bus.ts";
import { MemoryFiles } from "../../support/virtual/memory_files.ts";
import { RecordingLog } from "../../support/recording_log.ts";
import { VirtualServers } from "../../support/virtual/virtual_servers.ts";

const encoder = new TextEncoder();

Deno.test("an account is idle a minute after its last stream and request, and is served again at once", async () => {
  const servers = new VirtualServers();
  const { clock, net, random } = servers;
  const netOfB = new MemoryNet(clock);
  const nats: Nats = {
    ...{ url: "", page: () => undefined, reload() {}, close: () => Promise.resolve() },
    connect: (role) => Object.assign(net.connect(role), { inAccount: () => netOfB.connect(role) }),
    jetStreamAccounts: {
      ...{ streaming: "A", system: undefined, onChange() {} },
      ...{ names: () => ["A", "B"], limitsOf: () => UNLIMITED_ACCOUNT },
    },
  };
  const parsed = parseCommandLine(["-js"], { read: () => "", env: () => undefined });
  assert.ok(parsed.kind === "run");
  const log = new RecordingLog();
  const server = await servers.pass(serve(effectiveOptions(parsed.options, () => undefined), {
    system: { clock, random, files: new MemoryFiles(), log, natsLog: log } as unknown as System,
    registry: builtIns().add("bus", "embedded", { start: () => Promise.resolve(nats) }),
    ...{ runtime: "", openFiles: () => ({ open: 0, max: 0 }), monitor: () => Promise.resolve(undefined) },
    onFatal: (reason) => assert.fail(reason),
  }));
  const client = netOfB.connect("client");
  const api = async (operation: string, body = "") => {
    const reply = await servers.pass(client.request(`$JS.API.${operation}`, encoder.encode(body), 1_000));
    assert.ok(reply.kind === "reply", operation);
    return JSON.parse(new TextDecoder().decode(reply.payload));
  };
  // Only a service subscribes to acks.
  const hasServiceAfter = async (millis: number) => {
    await clock.advance(millis);
    return client.isHeard(encoder.encode("$JS.ACK.S.c.1.1.1.1.0"));
  };
  assert.equal(await hasServiceAfter(100), false);
  await api("INFO");
  assert.equal(await hasServiceAfter(50_000), true);
  assert.equal(await hasServiceAfter(15_000), false);
  assert.equal((await api("STREAM.CREATE.S", '{"name":"S"}')).did_create, true);
  assert.equal(await hasServiceAfter(65_000), true);
  await api("STREAM.DELETE.S");
  assert.equal(await hasServiceAfter(65_000), false);
  assert.equal((await api("INFO")).api.total, 3);
  await servers.pass(server.stop());
});
