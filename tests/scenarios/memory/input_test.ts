/** Incomplete small frames and leaf connections stay within the budget. */
import assert from "node:assert/strict";
import type { Connection } from "../../../src/ports/network.ts";
import { siteTest } from "../../support/mqtt/mqtt_site.ts";
import type { NatsWire } from "../../support/nats/nats_wire.ts";
import { client, create, headers, MB, put, SMALL, used } from "./support.ts";

const encoder = new TextEncoder();
const FIRST_PART = encoder.encode(`PUB a 60000\r\n${"x".repeat(59_000)}`);
const REST = encoder.encode(`${"x".repeat(1_000)}\r\n`);

for (const stalls of [false, true]) {
  const outcome = stalls ? "stalled senders are closed" : "all arrive";
  siteTest(`small frames beyond the budget wait for memory, and ${outcome}`, SMALL, async (site) => {
    const senders: NatsWire[] = [];
    while (senders.length < 400) senders.push(await site.leader!.nats());
    const writes = Promise.allSettled(senders.map(({ connection }) => connection.write(FIRST_PART)));
    assert.ok(await used(site.leader!, "connections") < 10 * MB);
    await (await site.leader!.nats()).flush();
    if (stalls) await site.sleep(5_000);
    else {
      await writes;
      await Promise.all(senders.map((sender) => sender.connection.write(REST).then(() => sender.flush())));
    }
    assert.equal(site.leader!.log.count(/closing a client that has stalled/) > 0, stalls);
  });
}

const HUB = { ...SMALL, config: "leafnodes { port: 7422, compression: s2_fast }" };

siteTest("a leaf node is refused while clients take the budget, and its buffers count", HUB, async (site) => {
  const hub = site.leader!;
  const clients: Connection[] = [];
  await assert.rejects(async () => {
    while (clients.length < 2_000) clients.push((await hub.nats()).connection);
  });
  const refusals = () => hub.log.count(/insufficient memory for another connection/);
  const leaves = async () => (await hub.page("/leafz")).leafnodes;
  const before = refusals();
  await site.startOther("edge", `leafnodes { remotes: [{ url: "nats://${hub.host}:7422" }] }`);
  await site.sleep(3_000);
  assert.equal(await leaves(), 0);
  assert.ok(refusals() > before);
  for (const connection of clients) connection.close();
  await site.until(async () => await leaves() === 1);
  const bytes = await used(hub, "connections");
  assert.ok(bytes > 192 * 1024, `${bytes} bytes`);
});

siteTest("publishers that outrun the quorum stop at their next message", { ...SMALL, nodes: 3 }, async (site) => {
  const node = site.leader!;
  const publishers = await Promise.all(Array.from({ length: 40 }, () => client(node)));
  await create(publishers[0]!, "S");
  await put(publishers[0]!, "S.a");
  site.isolate(node);
  const burst = new TextEncoder().encode(`PUB S.a 1000\r\n${"x".repeat(1_000)}\r\n`.repeat(120));
  const written = publishers.map(({ connection }) => connection.write(burst));
  await site.sleep(40);
  const { in_bytes: read } = await node.page("/varz");
  assert.ok(read > MB && read < 2 * MB, `${read} bytes are read`);
  site.cut.clear();
  await Promise.all(written);
  const acks = await Promise.all(publishers.map((each) => put(each, "S.a")));
  assert.equal(Math.max(...acks.map(({ seq }) => seq)), 1 + 40 * 121);
});

siteTest("open atomic batches take a third of the free memory, and one of them half of that", SMALL, async (site) => {
  const nats = await client(site.leader!);
  await create(nats, "A", { allow_atomic: true });
  const send = async (id: string, from: number, to: number, ...more: string[]) => {
    let ack;
    for (let i = from; i <= to; i++) {
      const lines = [`Nats-Batch-Id: ${id}`, `Nats-Batch-Sequence: ${i}`];
      if (i < to || more.length === 0) await nats.publish("A.a", "x".repeat(460_000), { headers: headers(...lines) });
      else ack = await put(nats, "A.a", headers(...lines, ...more), "x".repeat(460_000));
    }
    return ack?.error?.err_code ?? ack?.seq;
  };
  const commit = "Nats-Batch-Commit: 1";
  assert.equal(await send("large", 1, 6, commit), 10199);
  for (const id of ["a", "b"]) await send(id, 1, 4);
  assert.equal(await send("c", 1, 4, commit), 10210);
  assert.equal(await send("a", 5, 5, commit), 5);
  assert.equal(await send("c", 1, 4, commit), 9);
});

siteTest("senders that were slow from their first bytes do not take the turn of a fast one", SMALL, async (site) => {
  const fast = await client(site.leader!);
  await create(fast, "S");
  await put(fast, "S.a", "", "x".repeat(500_000));
  const slow = await Promise.all(Array.from({ length: 40 }, () => site.leader!.nats()));
  for (const { connection } of slow) await connection.write(new TextEncoder().encode("PUB a 900000\r\n"));
  for (let i = 0; i < 7; i++) {
    for (const { connection } of slow) await connection.write(new Uint8Array(10_000));
    await site.sleep(200);
  }
  const begun = site.clock.now();
  await put(fast, "S.a", "", "x".repeat(500_000));
  assert.ok(site.clock.now() - begun <= 500, `${site.clock.now() - begun} ms`);
});
