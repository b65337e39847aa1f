/** A leadership transfer that fails only delays the requests that arrive meanwhile. */
import assert from "node:assert/strict";
import { siteTest } from "../../support/mqtt/mqtt_site.ts";
import { DiskUser } from "../full_disks/disk_user.ts";

siteTest("every request gets its reply during a transfer to a stopped node", { nodes: 3 }, async (site) => {
  const [leader, target] = [site.leader!, site.followers[0]!];
  const user = new DiskUser(site, leader);
  await user.createStream("S");
  const device = await leader.connect("device");
  await device.subscribe("valve");
  // The leader chooses its first follower, and has not noticed yet that it has stopped.
  await site.sleep(2_000);
  target.clock.freeze();
  const transfer = user.request("$JS.API.STREAM.LEADER.STEPDOWN.S");
  const acks = [], refusals = [], others = [];
  const count = 20;
  for (let i = 0; i < count; i++, await site.sleep(100)) {
    acks.push(user.request("S.a", "x").then(({ seq }) => seq));
    refusals.push(user.request("S.a", "x", "Nats-Expected-Stream: T\r\n").then(({ error }) => error.err_code));
    others.push(user.count("S"), user.createStream(`T${i}`));
    if (i === 5) others.push(device.publish("valve", "open", 1));
  }
  assert.equal((await transfer).error.err_code, 10041);
  assert.equal(site.leader, leader);
  assert.deepEqual(await Promise.all(acks), Array.from({ length: count }, (_, i) => i + 1));
  assert.deepEqual(await Promise.all(refusals), Array(count).fill(10060));
  await Promise.all(others);
  assert.deepEqual(await device.drain(), ["valve open"]);
});

siteTest("a stopped node does not take over after its transfer has failed", { nodes: 3 }, async (site) => {
  const leader = site.leader!;
  const user = new DiskUser(site, leader);
  await user.createStream("S");
  const target = site.followers[0]!;
  await site.sleep(1_000);
  target.clock.freeze();
  const placement = { preferred: target.name };
  const { error } = await user.request("$JS.API.STREAM.LEADER.STEPDOWN.S", JSON.stringify({ placement }));
  assert.equal(error.err_code, 10041);
  target.clock.thaw();
  await site.sleep(3_000);
  assert.equal(site.leader, leader);
  assert.equal(leader.log.count(/lost leadership|could not be handed/), 0, "the target was asked to campaign");
});
