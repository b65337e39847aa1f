/** Poison messages and dead letters, with unmodified clients. */
import assert from "node:assert/strict";
import { Cluster } from "../support/processes/cluster.ts";
import { buryAll, killWhileBurying, LIMITS, readLetters as read, untilBurying } from "../support/stan/dead_letters.ts";
import { eventually } from "../support/deadline.ts";
import { adminClientOf, order } from "../support/admin_client.ts";
import { type Scenario, scenario } from "../support/scenario.ts";

scenario("a message that a durable never acknowledges goes to the dead-letter channel unchanged", async (fixture) => {
  // The last delay leaves a busy machine time to acknowledge the good messages.
  const args = ["-store", "file", "-dir", "store", ...LIMITS, "-backoff", "200ms,4s"];
  const { server, url } = await fixture.server(args);
  const client = await fixture.client(url, "me");
  for (const text of ["good", "poison", "good too"]) await client.publish("orders", text);
  const letters = await (await fixture.client(url, "undertaker")).subscribe("dead", { start: "first" });
  const durable = await client.subscribe("orders", { durable: "bills", start: "first", manualAcks: true });
  for (let deliveries = 0; deliveries < 2;) {
    const message = await durable.next();
    if (message.text === "poison") deliveries++;
    else message.ack();
  }
  assert.equal((await letters.next()).text, "poison");
  const [letter] = await read(url, "dead", 1);
  assert.deepEqual(letter?.dead_letter, {
    ...{ channel: "orders", sequence: 2, deliveries: 2 },
    ...{ client_id: "me", durable_name: "bills" },
  });
  await server.kill();
  const again = await fixture.server(args);
  const late = await fixture.client(again.url, "late");
  const rest = await late.subscribe("dead", { start: "first" });
  await late.publish("dead", "the end");
  assert.deepEqual((await rest.take(2)).map(({ text }) => text), ["poison", "the end"]);
});

scenario("a dead letter of the maximum NATS payload is delivered", async (fixture) => {
  const { url } = await fixture.server(["-store", "memory", ...LIMITS]);
  const client = await fixture.client(url, "me");
  await client.subscribe("orders", { manualAcks: true });
  const large = "x".repeat(1024 * 1024 - 130);
  await client.publish("orders", large);
  const letters = await (await fixture.client(url, "undertaker")).subscribe("dead", { start: "first" });
  assert.equal((await letters.next()).text, large);
});

scenario("kill -9 while dead letters are written neither loses nor duplicates one", async (fixture) => {
  await killWhileBurying(fixture, ["-store", "file", "-dir", "store"]);
});

scenario("a leader change neither loses nor duplicates a dead letter", async (fixture) => {
  const cluster = await Cluster.ofThree(fixture, "embedded", {}, ...LIMITS);
  await buryAll(fixture, () => cluster.url, async () => {
    for (let kills = 0; kills < 3; kills++) {
      const leader = await cluster.leader();
      await untilBurying(leader.process, cluster.url);
      await leader.process.kill();
      await cluster.leader();
      cluster.start(leader.id);
    }
  });
});

/** Leaves `count` dead letters in the channel "dead", alternately from the channels "orders" and "bills". */
async function leaveLetters(fixture: Scenario, url: string, count: number): Promise<void> {
  const client = await fixture.client(url, "victim");
  for (const channel of ["orders", "bills"]) await client.subscribe(channel, { manualAcks: true });
  for (let i = 1; i <= count; i++) await client.publish(i % 2 === 1 ? "orders" : "bills", `poison ${i}`);
  await eventually(async () => {
    const { output, code } = await order(["channel", "info", "dead", "--json", "-nats_server", url]);
    return code === 0 && JSON.parse(output).msgs === count || undefined;
  }, "the dead letters");
  await client.close();
}

scenario("operators list dead letters and requeue them", async (fixture) => {
  const { url } = await fixture.server(["-store", "memory", ...LIMITS]);
  const run = adminClientOf(url);
  await leaveLetters(fixture, url, 5);
  const lines = (await run("channel", "messages", "dead", "--from", "2", "--count", "2")).output.split("\n");
  assert.match(lines[0]!, /^SEQUENCE +TIME +BYTES +DEAD LETTER OF +DATA$/);
  assert.match(lines[1]!, /^ +2 .* (orders|bills) \d, 2 deliveries +poison \d$/);
  assert.equal(lines.length, 4);
  const { json } = await run("channel", "messages", "orders", "--json");
  assert.deepEqual(json.map(({ data }: { data: string }) => data), ["poison 1", "poison 3", "poison 5"]);
  const { json: counts } = await run("channel", "requeue", "dead", "--json");
  assert.deepEqual(counts, { orders: 3, bills: 2 });
  assert.equal((await run("channel", "info", "dead", "--json")).json.msgs, 0);
  assert.equal((await run("channel", "info", "orders", "--json")).json.msgs, 6);
  await run("pub", "dead", "no letter");
  const refused = await order(["channel", "requeue", "dead", "-nats_server", url]);
  assert.match(refused.errors, /message 6 of channel "dead" is no dead letter, and letters go back in their order/);
});

scenario("dead letters that are requeued while the server is killed are stored once", async (fixture) => {
  const args = ["-store", "file", "-dir", "store", ...LIMITS];
  let { server, url } = await fixture.server(args);
  const port = new URL(url).port;
  const count = 400;
  await leaveLetters(fixture, url, count);
  let isDone = false;
  const requeuing = order(["channel", "requeue", "dead", "--wait", "60s", "-nats_server", url]).then((done) => {
    isDone = true;
    return done;
  });
  for (let kills = 0; kills < 3 && !isDone; kills++) {
    await eventually(async () => isDone || (await told(url)) < count - 60 * kills || undefined, "some that went back");
    await server.kill();
    server = await fixture.launch(["-a", "127.0.0.1", "-p", port, ...args]).ready();
    url = await server.natsUrl();
  }
  assert.equal((await requeuing).errors, "");
  const run = adminClientOf(url);
  for (const channel of ["orders", "bills"]) {
    const { json } = await run("channel", "messages", channel, "--from", "1", "--count", "1000", "--json");
    assert.equal(json.length, count);
    assert.equal(new Set(json.map(({ data }: { data: string }) => data)).size, count / 2);
  }
});

/** How many letters are left. */
async function told(url: string): Promise<number> {
  return (await adminClientOf(url)("channel", "info", "dead", "--json")).json.msgs;
}
