import assert from "node:assert/strict";
import { startNatsServer } from "../../../src/nats/embedded/mod.ts";
import { silentLog } from "../../../src/ports/log.ts";
import { SeededRandom } from "../../support/seeded_random.ts";
import { SocketNet } from "../../support/virtual/socket_net.ts";
import { ProcessClock, VirtualClock } from "../../support/virtual/virtual_clock.ts";
import { NatsConnection } from "./nats_connection.ts";
import { DEFAULT_NATS_LIMITS } from "../../support/nats/default_limits.ts";
import "../../support/virtual/preloaded.ts";

Deno.test("concurrent requests each get their own reply", async () => {
  const clock = new VirtualClock();
  const sockets = new SocketNet(clock);
  const network = sockets.process("a", new ProcessClock(clock));
  const ports = { network, clock, random: new SeededRandom(1), log: silentLog };
  const server = await startNatsServer(
    { ...DEFAULT_NATS_LIMITS, host: network.host, port: 4222, serverName: "a" },
    ports,
  );
  const connect = (name: string) => new NatsConnection(name, network, server.address, clock);
  const [echo, ...clients] = ["echo", "b", "c", "d"].map(connect);
  echo!.subscribe("echo", ({ buffer, replyStart, replyEnd, payloadStart, payloadEnd }) => {
    echo!.publish(buffer.slice(replyStart, replyEnd), buffer.slice(payloadStart, payloadEnd));
  });
  await clock.advance(10);
  const responses = Promise.all(clients.map((client, i) => client.request("echo", new Uint8Array([i]), 1_000)));
  await clock.advance(10);
  assert.deepEqual(await responses, [0, 1, 2].map((i) => ({ kind: "reply", payload: new Uint8Array([i]) })));
  const closed = server.close();
  await clock.advance(5_000);
  await closed;
});
