/** A work queue with a worker and a copy: each gets every job once, and a job leaves when both have it. */
import assert from "node:assert/strict";
import { SeededRandom } from "../../../support/seeded_random.ts";
import { Download, END, upload } from "../copies/backup_clients.ts";
import {
  holdUpgrade,
  type RawClient,
  standalone,
  threeNodes,
  type VirtualJetStream,
  virtualTest,
} from "../virtual_jetstream.ts";

const JOBS = { name: "jobs", subjects: ["jobs.*"], retention: "workqueue", max_consumers: 1 };

function addWorker(client: RawClient, options: object = {}, name = "w") {
  const config = { durable_name: name, ack_policy: "explicit", ...options };
  return client.api(`CONSUMER.CREATE.jobs.${name}`, { stream_name: "jobs", config });
}

/** Creates the consumer of a copy that is not connected. */
async function addAbsentCopy(client: RawClient): Promise<void> {
  const config = { name: "far", direct: true, sourcing: true, deliver_subject: "far", ack_policy: "none" };
  assert.equal((await client.api("CONSUMER.CREATE.jobs.far", { stream_name: "jobs", config })).error, undefined);
}

async function publish(client: RawClient, ...jobs: string[]): Promise<void> {
  for (const job of jobs) await client.json(`jobs.${job[0]}`, job);
}

/** Returns the jobs that the worker gets, and acknowledges all except `failing`. */
async function work({ client, clock }: VirtualJetStream, ...failing: string[]): Promise<string[]> {
  const replies = client.send("$JS.API.CONSUMER.MSG.NEXT.jobs.w", { batch: 100, expires: 3e9 });
  await clock.advance(3_100);
  const jobs = replies.filter(({ status }) => status === "");
  for (const { text, reply } of jobs) if (!failing.includes(text)) await client.request(reply);
  return jobs.map(({ text }) => text);
}

for (const start of [standalone, threeNodes]) {
  for (const order of [["worker", "copy"], ["copy", "worker"]]) {
    virtualTest(`${start.name}: ${order.join(", then ")}`, () => start(), async (servers) => {
      const { client, clock } = servers;
      await client.createStream(JOBS);
      for (const what of order) {
        if (what === "worker") assert.equal((await addWorker(client)).error, undefined);
        else await client.createStream({ name: "copy", mirror: { name: "jobs" } });
        await clock.advance(500);
      }
      assert.equal((await addWorker(client, {}, "second")).error.err_code, 10026);
      await publish(client, "a1", "a2");
      await clock.advance(3_000);
      await servers.restart();
      await clock.advance(10_000);
      assert.deepEqual([await client.countIn("jobs"), await client.countIn("copy")], [2, 2]);
      assert.deepEqual(await work(servers), ["a1", "a2"]);
      assert.deepEqual([await client.countIn("jobs"), await client.countIn("copy")], [0, 2]);
    });
  }

  for (const options of [{}, { metadata: { "nss.order_by": "2" } }]) {
    virtualTest(
      `${start.name}: finished jobs wait for the copy ${JSON.stringify(options)}`,
      () => start(),
      async (servers) => {
        const { client, clock } = servers;
        await client.createStream(JOBS);
        assert.equal((await addWorker(client, { ack_wait: 5e9, ...options })).error, undefined);
        await addAbsentCopy(client);
        await publish(client, "a1", "b2", "c3");
        assert.deepEqual(await work(servers, "b2"), ["a1", "b2", "c3"]);
        await servers.restart();
        await clock.advance(10_000);
        assert.deepEqual(await work(servers, "b2"), ["b2"]);
        assert.equal(await client.countIn("jobs"), 3);
        await client.api("CONSUMER.DELETE.jobs.far");
        assert.equal(await client.countIn("jobs"), 1);
        await clock.advance(5_000);
        assert.deepEqual([await work(servers), await client.countIn("jobs")], [["b2"], 0]);
      },
    );
  }
}

virtualTest("the jobs of a deleted worker stay for the next one", standalone, async (servers) => {
  const { client, clock } = servers;
  await client.createStream(JOBS);
  await addWorker(client);
  await client.createStream({ name: "copy", sources: [{ name: "jobs" }] });
  await publish(client, "a1");
  await clock.advance(3_000);
  await client.api("CONSUMER.DELETE.jobs.w");
  await addWorker(client);
  assert.deepEqual([await work(servers), await client.countIn("jobs")], [["a1"], 0]);
});

virtualTest("deleting a copy removes no job that the worker has failed or skipped", standalone, async (servers) => {
  const { client } = servers;
  await client.createStream(JOBS);
  await addWorker(client, { filter_subject: "jobs.a", max_deliver: 1, ack_wait: 5e9 });
  await addAbsentCopy(client);
  await publish(client, "b1", "a2", "a3");
  assert.deepEqual(await work(servers, "a2"), ["a2", "a3"]);
  await servers.clock.advance(6_000);
  assert.equal((await addWorker(client, { max_deliver: 1, ack_wait: 5e9 })).error, undefined);
  await client.api("CONSUMER.DELETE.jobs.far");
  const { messages, first_seq: first, last_seq: last } = (await client.api("STREAM.INFO.jobs")).state;
  assert.deepEqual([messages, first, last], [2, 1, 3]);
});

virtualTest("a mirror does not use up max_consumers of a stream with limits", standalone, async ({ client, clock }) => {
  await client.createStream({ ...JOBS, retention: "limits" });
  await client.createStream({ name: "before", mirror: { name: "jobs" } });
  await clock.advance(500);
  assert.equal((await addWorker(client)).error, undefined);
  await client.createStream({ name: "after", mirror: { name: "jobs" } });
  await publish(client, "a1");
  await clock.advance(500);
  assert.deepEqual([await client.countIn("before"), await client.countIn("after")], [1, 1]);
});

virtualTest("a worker and a copy overlap only when all nodes are upgraded", threeNodes, async (servers) => {
  const { client, clock } = servers;
  const finishUpgrade = await holdUpgrade(servers);
  await client.createStream(JOBS);
  await addWorker(client);
  await client.createStream({ name: "copy", mirror: { name: "jobs" } });
  await publish(client, "a1");
  await clock.advance(3_000);
  assert.deepEqual([await client.countIn("jobs"), await client.countIn("copy")], [1, 0]);
  finishUpgrade();
  await clock.advance(60_000);
  assert.deepEqual([await client.countIn("jobs"), await client.countIn("copy")], [1, 1]);
});

virtualTest("a NATS archive keeps the acks of jobs that wait for the copy", standalone, async (servers) => {
  const { client, clock } = servers;
  await client.createStream(JOBS);
  await addWorker(client, { ack_wait: 5e9 });
  await addAbsentCopy(client);
  await publish(client, "a1", "a2", "a3");
  await work(servers, "a2");
  await publish(client, "a4");
  const { chunks } = await (await new Download(servers).begin("jobs")).finish();
  await client.api("STREAM.DELETE.jobs");
  assert.equal((await upload(servers, JOBS, [...chunks, END])).error, undefined);
  await servers.restart();
  await clock.advance(6_000);
  assert.deepEqual([await work(servers, "a4"), await client.countIn("jobs")], [["a2", "a4"], 4]);
  await client.api("CONSUMER.DELETE.jobs.far");
  assert.equal((await client.api("STREAM.INFO.jobs")).state.first_seq, 4);
});

for (const [seed, start] of [standalone, standalone, threeNodes].entries()) {
  virtualTest(
    `${start.name}, seed ${seed}: restarts and a paused copy lose and repeat no job`,
    () => start(),
    async (servers) => {
      const { client, clock } = servers;
      const random = new SeededRandom(seed);
      await client.createStream(JOBS);
      await addWorker(client, { ack_wait: 4e9 });
      await client.createStream({ name: "copy", sources: [{ name: "jobs" }] });
      await clock.advance(500);
      const [copier] = (await client.api("CONSUMER.NAMES.jobs")).consumers;
      const pause = (until?: string) => client.api(`CONSUMER.PAUSE.jobs.${copier}`, { pause_until: until });
      const jobs: string[] = [], finished: string[] = [];
      const workWithout = async (failing: readonly string[]) =>
        finished.push(...(await work(servers, ...failing)).filter((job) => !failing.includes(job)));
      for (let step = 0; step < 40; step++) {
        await random.pick<() => Promise<unknown>>([
          () => publish(client, `a${jobs.push(`a${jobs.length + 1}`)}`),
          () => publish(client, `a${jobs.push(`a${jobs.length + 1}`)}`),
          () => workWithout(jobs.filter(() => random.chance(0.4))),
          () => pause(random.chance(0.6) ? "2999-01-01T00:00:00Z" : undefined),
          () => servers.restart().then(() => clock.advance(random.below(2_000))),
        ])();
      }
      await pause();
      await clock.advance(30_000);
      await workWithout([]);
      assert.deepEqual(finished.sort(), jobs.sort());
      assert.deepEqual([await client.countIn("jobs"), await client.countIn("copy")], [0, jobs.length]);
    },
  );
}
