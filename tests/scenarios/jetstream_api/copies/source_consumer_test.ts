/** Mirrors and sources that read their origin through a consumer that the user has created. */
import assert from "node:assert/strict";
import { type RawClient, standalone, virtualTest } from "../virtual_jetstream.ts";

const CONSUMER = { name: "copy", deliver_subject: "to.copy" };

async function createOrigin(client: RawClient, options: object = { ack_policy: "flow_control" }): Promise<void> {
  await client.createStream({ name: "jobs", subjects: ["jobs.*"], retention: "workqueue" });
  const config = { durable_name: "copy", deliver_subject: "to.copy", filter_subject: "jobs.a", ...options };
  assert.equal((await client.api("CONSUMER.CREATE.jobs.copy", { stream_name: "jobs", config })).error, undefined);
}

virtualTest(
  "a mirror copies what the user's consumer selects, and leaves that consumer",
  standalone,
  async (servers) => {
    const { client, clock } = servers;
    await createOrigin(client);
    for (const subject of ["jobs.a", "jobs.b"]) await client.json(subject);
    await client.createStream({ name: "copy", mirror: { name: "jobs", consumer: CONSUMER } });
    await clock.advance(100);
    await servers.restart();
    await client.json("jobs.a");
    await clock.advance(3_000);
    const { messages, last_seq: last } = (await client.api("STREAM.INFO.copy")).state;
    assert.deepEqual([messages, last, await client.countIn("jobs")], [2, 3, 1]);
    await client.api("STREAM.DELETE.copy");
    await clock.advance(1_000);
    assert.equal((await client.api("CONSUMER.INFO.jobs.copy")).name, "copy");
  },
);

virtualTest(
  "a source reports an unfit consumer, and follows a recreated origin",
  standalone,
  async ({ client, clock }) => {
    const errorAfter = async (time: number) => {
      await clock.advance(time);
      return (await client.api("STREAM.INFO.copy")).sources[0].error;
    };
    await createOrigin(client, { ack_policy: "explicit" });
    await client.createStream({ name: "copy", sources: [{ name: "jobs", consumer: CONSUMER }] });
    assert.equal((await errorAfter(100)).err_code, 10217);
    for (const count of [2, 1]) {
      await client.api("STREAM.DELETE.jobs");
      await createOrigin(client);
      for (let i = 0; i < count; i++) await client.json("jobs.a");
      assert.equal(await errorAfter(30_000), undefined);
    }
    assert.deepEqual([await client.countIn("copy"), await client.countIn("jobs")], [3, 0]);
  },
);

virtualTest("the consumer of an origin is validated", standalone, async ({ client }) => {
  const codeOf = async (config: object) =>
    (await client.api("STREAM.CREATE.s", { name: "s", ...config })).error?.err_code;
  const origin = { name: "jobs", consumer: CONSUMER };
  assert.equal(await codeOf({ mirror: { ...origin, opt_start_seq: 2 } }), 10213);
  assert.equal(await codeOf({ sources: [{ ...origin, filter_subject: "a" }] }), 10215);
  for (const deliver_subject of ["", "a.*", "$JS.API.INFO"]) {
    assert.equal(await codeOf({ sources: [{ name: "jobs", consumer: { name: "c", deliver_subject } }] }), 10215);
  }
  assert.equal(
    await codeOf({ sources: [origin, { ...origin, subject_transforms: [{ src: "a", dest: "b" }] }] }),
    10216,
  );
});

virtualTest("a source resumes reading a work queue after a restart", standalone, async (servers) => {
  const { client, clock } = servers;
  await client.createStream({ name: "jobs", subjects: ["jobs.*"], retention: "workqueue" });
  await client.createStream({ name: "copy", sources: [{ name: "jobs" }] });
  for (const count of [1, 2]) {
    await client.json("jobs.a");
    await clock.advance(3_000);
    assert.deepEqual([await client.countIn("copy"), await client.countIn("jobs")], [count, 0]);
    await servers.restart();
  }
});
