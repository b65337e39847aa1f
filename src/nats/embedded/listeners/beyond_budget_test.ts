/** Who gets into a server whose memory budget is used up, and what the others are told. */
import assert from "node:assert/strict";
import { authority, serverIdentity } from "../../../../tests/support/certificates.ts";
import { eventually } from "../../../../tests/support/deadline.ts";
import { withEmbedded } from "../../../../tests/support/nats/embedded_nats.ts";
import { pipeOf, quietConnect, RawNatsClient } from "../../../../tests/support/nats/raw_nats_client.ts";
import { MemoryBudget } from "../../../protocol/memory_budget.ts";
import { systemNetwork } from "../../../system/mod.ts";
import type { NatsServer } from "../mod.ts";
import { BeyondBudget, EXPLAINED_MAX, RESERVED_MAX } from "./beyond_budget.ts";

const REFUSAL = /^-ERR 'maximum connections exceeded: insufficient memory .* give the server more memory'\r\n$/;

function fullBudget(): MemoryBudget {
  const budget = new MemoryBudget(64 * 1024 * 1024);
  for (const item of ["connections", "subscriptions"] as const) budget.hold(item, budget.capacity / 2);
  return budget;
}

async function connectSecurely({ address }: NatsServer, isTlsFirst: boolean): Promise<RawNatsClient> {
  const network = systemNetwork();
  const plain = await network.dial(address, { timeout: 30_000 });
  if (!isTlsFirst) await plain.read(new Uint8Array(4096));
  const options = { authorities: authority, serverName: "localhost", verify: true, timeout: 30_000 };
  const client = new RawNatsClient(pipeOf(await network.secureClient(plain, options)));
  if (isTlsFirst) await client.readInfo();
  return client;
}

Deno.test("only loopback peers get the reserve, and only a few others a TLS handshake", () => {
  for (const host of ["127.0.0.1", "127.1.2.3", "::1", "::ffff:127.0.0.1"]) {
    assert.equal(new BeyondBudget().take({ host, port: 1 }, false), "reserved");
  }
  for (const host of ["10.127.0.1", "::ffff:10.0.0.1", "fe80::1", "127::1"]) {
    const [places, peer] = [new BeyondBudget(), { host, port: 1 }];
    assert.equal(places.take(peer, false), undefined);
    for (let i = 0; i < EXPLAINED_MAX; i++) assert.equal(places.take(peer, true), "explained");
    assert.equal(places.take(peer, true), undefined);
  }
});

Deno.test("a full server serves a few local clients with a few subscriptions, and tells the next one why not", () =>
  withEmbedded({ memory: fullBudget() }, async (server) => {
    const connect = () => RawNatsClient.connect(server.address.port);
    const subscriptions = Array.from({ length: 16 }, (_, i) => `SUB a ${i}\r\n`).join("");
    const exceeded = "-ERR 'maximum subscriptions exceeded'\r\n";
    const clients = await Promise.all(Array.from({ length: RESERVED_MAX }, connect));
    for (const client of clients) {
      assert.equal(await client.ask(`${quietConnect()}SUB ${"a".repeat(129)} long\r\n`), exceeded);
      assert.deepEqual([await client.ask(subscriptions), await client.ask("SUB a more\r\n")], ["", exceeded]);
    }
    assert.match(await (await connect()).untilClosed(), REFUSAL);
    await clients[0]?.close();
    await eventually(async () => {
      const client = await connect();
      return await client.ask(quietConnect()) === "" && !client.closed || undefined;
    }, "the reserved place is free again");
  }));

Deno.test("a local client that was admitted within the budget has no reserve of subscriptions", () => {
  const memory = new MemoryBudget(64 * 1024 * 1024);
  return withEmbedded({ memory }, async (server) => {
    const client = await RawNatsClient.connect(server.address.port);
    memory.hold("subscriptions", memory.capacity);
    assert.equal(await client.ask(`${quietConnect()}SUB a 1\r\n`), "-ERR 'maximum subscriptions exceeded'\r\n");
  });
});

for (const handshakeFirst of [false, true]) {
  Deno.test(`a full server explains its refusal inside TLS (handshake first: ${handshakeFirst})`, () => {
    const tls = { ...serverIdentity, timeout: 30_000, handshakeFirst };
    return withEmbedded({ memory: fullBudget(), tls }, async (server) => {
      // A failed handshake returns its place.
      for (let i = 0; i < RESERVED_MAX + EXPLAINED_MAX; i++) {
        const client = await RawNatsClient.connect(server.address.port, !handshakeFirst);
        await client.send("this is no TLS handshake\r\n");
        await client.untilClosed();
      }
      for (let i = 0; i < RESERVED_MAX; i++) {
        assert.equal(await (await connectSecurely(server, handshakeFirst)).ask(quietConnect()), "");
      }
      for (let i = 0; i < 2 * EXPLAINED_MAX; i++) {
        assert.match(await (await connectSecurely(server, handshakeFirst)).untilClosed(), REFUSAL);
      }
    });
  });
}
