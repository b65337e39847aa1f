/** Incomplete small frames and leaf connections stay within the budget. */
import assert from "node:assert/strict";
import type { Connection } from "../../../src/ports/network.ts";
import { siteTest } from "../../support/mqtt/mqtt_site.ts";
import type { NatsWire } from "../../support/nats/nats_wire.ts";
import { MB, SMALL, used } from "./support.ts";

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
