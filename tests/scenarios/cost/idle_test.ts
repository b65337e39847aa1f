/** What a quiet server and a start cost, counted in visits, timers and turns. */
import assert from "node:assert/strict";
import { StreamingServer } from "../../../src/server/mod.ts";
import { FileMessageLog } from "../../../src/store/file/messages/mod.ts";
import { MqttSite, siteTest } from "../../support/mqtt/mqtt_site.ts";
import { addConsumer, client, create, headers, put } from "../memory/support.ts";
import { watch } from "./support.ts";

const DAY = 86_400e9;
const NEW = { deliver_policy: "new" };

for (const nodes of [1, 3] as const) {
  Deno.test(`${nodes} idle nodes visit no stream or consumer, and set no timer for one`, async () => {
    const servers: StreamingServer[] = [];
    const { start } = StreamingServer.prototype;
    const { maintain } = FileMessageLog.prototype;
    StreamingServer.prototype.start = function () {
      servers.push(this);
      return start.call(this);
    };
    await new MqttSite({ nodes, memory: 2 ** 30 }).run(async (site) => {
      const nats = await client(site.leader!);
      let timers = 0;
      watch(site.leader!.clock, "wakeAt", () => timers++);
      const idleTimers = async () => {
        timers = 0;
        await site.sleep(10_000);
        return timers;
      };
      const usual = await idleTimers();
      for (let i = 0; i < 20; i++) {
        await create(nats, `N${i}`, { max_age: DAY, allow_msg_ttl: i % 2 === 1 });
        await put(nats, `N${i}.a`, i % 2 === 1 ? headers("Nats-TTL: 1h") : "");
        await addConsumer(nats, `N${i}`, "c");
        for (const name of ["bound", "unbound"]) {
          await addConsumer(nats, `N${i}`, name, { deliver_subject: `${name}.${i}`, inactive_threshold: DAY, ...NEW });
        }
        await nats.subscribe(`bound.${i}`);
        await addConsumer(nats, `N${i}`, "pulled", { inactive_threshold: DAY, ...NEW });
        await nats.publish(`$JS.API.CONSUMER.MSG.NEXT.N${i}.pulled`, "1", { reply: `bound.${i}` });
      }
      await site.sleep(15_000);
      const visitors = new Set<string | undefined>();
      const visit = () => visitors.add(new Error().stack?.split("\n").slice(3, 6).join());
      FileMessageLog.prototype.maintain = function (now) {
        visit();
        maintain.call(this, now);
      };
      for (const { machine, recorder } of servers) {
        for (const name of ["$JS.N18", "$JS.N19"]) {
          for (const key of ["stream", "consumers", "limits"] as const) {
            watch(machine.state.channels.get(name)!, key, visit);
          }
          const { messages } = recorder.channels.get(name)!;
          watch(messages, "count", visit);
        }
      }
      // All streams with message TTLs share one timer, which is set twice a second.
      assert.ok(await idleTimers() <= usual + 20, `${timers} timers, and ${usual} without streams`);
      assert.deepEqual([...visitors], []);
    }).finally(() => {
      StreamingServer.prototype.start = start;
      FileMessageLog.prototype.maintain = maintain;
    });
  });
}

siteTest("resting streams expire on time, also after an update", {}, async (site) => {
  const nats = await client(site.leader!);
  const configs = {
    age: { max_age: 100e9 },
    both: { max_age: 100e9, allow_msg_ttl: true },
    ttl: { allow_msg_ttl: true },
    updated: { max_age: DAY },
  };
  for (const [name, config] of Object.entries(configs)) await create(nats, name, config);
  await site.sleep(5_000);
  for (const name in configs) await put(nats, `${name}.a`, name === "ttl" ? headers("Nats-TTL: 100s") : "");
  await site.sleep(50_000);
  await nats.api("STREAM.UPDATE.updated", { name: "updated", subjects: ["updated.>"], max_age: 100e9 });
  for (const [wait, count] of [[49_500, 1], [1_100, 0]] as const) {
    await site.sleep(wait);
    for (const name in configs) assert.equal((await nats.api(`STREAM.INFO.${name}`)).state.messages, count, name);
  }
});

siteTest("a start is ready only when the recovered streams are durable and served", {}, async (site) => {
  const node = site.leader!;
  let nats = await client(node);
  await create(nats, "S");
  await put(nats, "S.a");
  node.kill();
  node.files.onSync = (done) => void site.sleep(300).then(done);
  node.start();
  const checks = [["/healthz", ""], ["/streaming/healthz", ""], ["/streaming/healthz", "leader=1"]] as const;
  const health = () => Promise.all(checks.map(async ([path, query]) => (await node.page(path, query)).error ?? "ok"));
  await site.until(() => node.server !== undefined);
  assert.deepEqual([node.leads, ...await health()], [false, ...checks.map(() => "This server is starting")]);
  assert.equal((await node.page("/healthz", "live=1")).status, "ok");
  await site.until(() => node.leads);
  assert.deepEqual(await health(), ["ok", "ok", "ok"]);
  const readyAt = site.clock.now();
  nats = await client(node);
  assert.equal((await nats.api("STREAM.INFO.S")).state.messages, 1);
  assert.ok(site.clock.now() - readyAt < 100);
});
