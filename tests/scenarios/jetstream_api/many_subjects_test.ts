/** Requests with many subjects or filters, which the server handles in steps. */
import assert from "node:assert/strict";
import { fill, range } from "./large_streams.ts";
import { sequencesOf, TestConsumer } from "./test_consumer.ts";
import { standalone, threeNodes, virtualTest } from "./virtual_jetstream.ts";

virtualTest("a stream takes each publish once as soon as its subjects are confirmed", standalone, async (servers) => {
  const { client } = servers;
  const subjects = (rest: string) => range(1, 1_000).map((i) => `s.${i}.${rest}`);
  await client.createStream({ name: "S", subjects: subjects("*") });
  assert.equal((await client.json("s.1000.x")).seq, 1);
  assert.equal((await client.api("STREAM.UPDATE.S", { name: "S", subjects: subjects(">").slice(1) })).error, undefined);
  assert.equal((await client.json("s.1000.x")).seq, 2);
  assert.equal(await client.request("s.1.x"), undefined);
  assert.equal(await client.countIn("S"), 2);
  await client.api("STREAM.DELETE.S");
  assert.equal(await client.request("s.1000.x"), undefined);
});

virtualTest("a leader change during an update of many subjects loses no publish", threeNodes, async (servers) => {
  const { client, clock, harness } = servers;
  const withSubjects = (rest: string) => ({ name: "S", subjects: range(1, 5_000).map((i) => `s.${i}.${rest}`) });
  await client.createStream(withSubjects("*"));
  let count = 0;
  for (const [round, delay] of [0, 1, 2, 4, 8].entries()) {
    const leader = await harness.leader();
    client.send("$JS.API.STREAM.UPDATE.S", withSubjects(round % 2 === 0 ? ">" : "*"));
    await clock.advance(delay);
    await harness.failOver();
    for (const subject of ["s.1.x", "s.5000.x"]) assert.equal((await client.json(subject)).seq, ++count);
    assert.equal(await client.countIn("S"), count);
    harness.restart(leader);
    await clock.advance(1_000);
  }
});

virtualTest("many wildcard filters find their messages among many subjects", standalone, async (servers) => {
  const { client, clock } = servers;
  await client.createStream({ name: "S", subjects: ["s.>"], allow_direct: true, max_msgs_per_subject: 1 });
  await fill(servers, 21_000, (i) => `s.${i + 1}.x`);
  const wanted = range(1, 42).map((i) => i * 500);
  const filters = wanted.map((each) => `s.${each}.*`);
  const consumer = await TestConsumer.create(servers, "S", "c", { filter_subjects: filters });
  assert.equal((await consumer.api("INFO")).num_pending, 42);
  assert.deepEqual(sequencesOf(await consumer.fetch()), wanted);
  const last = await TestConsumer.create(servers, "S", "d", {
    filter_subjects: filters.slice(0, 40),
    deliver_policy: "last",
  });
  assert.deepEqual(sequencesOf(await last.fetch()), [20_000]);

  const get = async (request: object) => {
    const replies = client.send("$JS.API.DIRECT.GET.S", request);
    await clock.until(() => (replies.at(-1)?.status ?? "") !== "", 5_000, "the end of the batch");
    return replies.map(({ status, headers }) => status || Number(/Nats-Sequence: (\d+)/.exec(headers)![1]));
  };
  assert.deepEqual(await get({ multi_last: filters }), [...wanted, "204 EOB"]);
  assert.deepEqual(await get({ multi_last: filters, up_to_seq: 1_200 }), [500, 1_000, "204 EOB"]);
  assert.deepEqual(await get({ multi_last: [...filters, "s.*.x"] }), ["413 Too Many Results"]);
});

virtualTest("every group of a stream's sources starts, and removes its consumers", standalone, async (servers) => {
  const { client, clock } = servers;
  const names = range(1, 55).map((i) => `Q${i}`);
  for (const name of names) {
    await client.createStream({ name, subjects: [`${name}.*`], retention: "workqueue" });
    await client.json(`${name}.x`, "x");
  }
  await client.createStream({ name: "S", sources: names.map((name) => ({ name })) });
  await clock.advance(500);
  assert.equal(await client.countIn("S"), 55);
  assert.equal((await client.api("INFO")).consumers, 55);
  await client.api("STREAM.DELETE.S");
  await clock.advance(500);
  assert.equal((await client.api("INFO")).consumers, 0);
});

virtualTest("a source survives updates that overtake each other, and a leader change", threeNodes, async (servers) => {
  const { client, clock, harness } = servers;
  await client.createStream({ name: "Q", subjects: ["q"], retention: "workqueue" });
  await client.json("q", "x");
  const absent = (from: number) => range(from, from + 299).map((i) => ({ name: `absent${i}` }));
  const withSources = (from: number) => ({ name: "S", sources: [...absent(from), { name: "Q" }] });
  await client.createStream(withSources(1));
  await Promise.all([100, 200, 300].map((from) => client.api("STREAM.UPDATE.S", withSources(from))));
  await harness.failOver();
  await client.json("q", "y");
  await clock.advance(1_000);
  assert.deepEqual([await client.countIn("S"), await client.countIn("Q")], [2, 0]);
  await client.api("STREAM.DELETE.S");
  await clock.advance(500);
  assert.equal((await client.api("INFO")).consumers, 0);
});

virtualTest("a publish reaches every one of 1,100 consumers", standalone, async (servers) => {
  const { client, clock } = servers;
  await client.createStream({ name: "S", subjects: ["s.>"] });
  const inboxes = [];
  for (const i of range(1, 1_100)) {
    await TestConsumer.create(servers, "S", `c${i}`, {});
    inboxes.push(client.send(`$JS.API.CONSUMER.MSG.NEXT.S.c${i}`, { batch: 2 }));
  }
  await Promise.all([client.json("s.a", "x"), client.json("s.b", "x")]);
  await clock.advance(100);
  assert.deepEqual(new Set(inboxes.map(({ length }) => length)), new Set([2]));
});

virtualTest("a long list is refused for its last entry, and leaves nothing behind", threeNodes, async (servers) => {
  const { client, harness } = servers;
  await client.createStream({ name: "T", subjects: ["taken.>"] });
  const subjects = range(1, 3_000).map((i) => `s.${i}.*`);
  const create = async (last: string) =>
    (await client.api("STREAM.CREATE.S", { name: "S", subjects: [...subjects, last] })).error?.err_code;
  assert.deepEqual([await create("s.*.x"), await create("taken.x")], [10052, 10065]);
  assert.deepEqual([...(await harness.leader()).server!.machine.state.channels.keys()], ["$JS.T"]);
  assert.equal(await create("free"), undefined);
  const covered = await new TestConsumer(servers, "S", "c").configure({ filter_subjects: [...subjects, "s.3000.x"] });
  assert.equal(covered.error?.err_code, 10138);
  await harness.failOver();
  assert.equal((await client.json("s.3000.x")).seq, 1);
});
