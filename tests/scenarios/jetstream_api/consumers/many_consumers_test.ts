/** Streams with so many consumers that the server updates them in bulk, or checks their interest in steps. */
import assert from "node:assert/strict";
import { matches } from "../../../../src/protocol/subjects/subjects.ts";
import { SeededRandom } from "../../../support/seeded_random.ts";
import { fill, MANY, range, sequencesIn, withPending } from "../large_streams.ts";
import { HOUR, sequencesOf, TestConsumer } from "../test_consumer.ts";
import { standalone, threeNodes, type VirtualJetStream, virtualTest } from "../virtual_jetstream.ts";

const STREAM = { name: "S", subjects: ["s.*.*"] };
/** The last two match some subjects with both of their filters. */
const FILTERS = [[], ["s.a.*"], ["s.b.1"], ["s.a.*", "s.*.1"], ["s.*.2", "s.b.*"]];
const subjectOf = (i: number) => `s.${"ab"[i % 2]}.${i % 3}`;

async function createConsumers(servers: VirtualJetStream, count: number, configOf: (i: number) => object) {
  const consumers: TestConsumer[] = [];
  for (let i = 0; i < count; i++) consumers.push(await TestConsumer.create(servers, "S", `c${i}`, configOf(i)));
  return consumers;
}

virtualTest("300 consumers count their messages through publishes and large removals", standalone, async (servers) => {
  const { client } = servers;
  const random = new SeededRandom(7);
  await client.createStream({ ...STREAM, allow_rollup_hdrs: true, max_bytes: 30_000 });
  const filtersOf = (i: number) => FILTERS[i % FILTERS.length]!;
  const consumers = await createConsumers(servers, 300, (i) => ({ filter_subjects: filtersOf(i), ack_wait: HOUR }));
  const subjects = [""];
  const delivered = consumers.map(() => new Set<number>());
  const publish = async (subject: string, body: string, lines: string[] = []) =>
    subjects[(await client.json(subject, body, lines)).seq] = subject;
  const removals = [
    () => client.api("STREAM.PURGE.S", { keep: 20 }),
    () => client.api("STREAM.PURGE.S", { filter: "s.a.*" }),
    () => publish("s.a.1", "x", ["Nats-Rollup: all"]),
    () => publish("s.b.1", "x", ["Nats-Rollup: sub"]),
    () => publish("s.a.2", "x".repeat(28_000)),
  ];
  for (const remove of removals) {
    await fill(servers, 700, subjectOf);
    subjects.push(...range(0, 699).map(subjectOf));
    for (let left = 10; left > 0; left--) {
      const i = random.below(consumers.length);
      for (const sequence of sequencesOf(await consumers[i]!.fetch(1 + random.below(200)))) delivered[i]!.add(sequence);
    }
    await remove();
    await publish("s.b.2", "x");
    const stored = await sequencesIn(servers);
    for (const [i, consumer] of consumers.entries()) {
      const isWanted = (subject: string) =>
        i % FILTERS.length === 0 || filtersOf(i).some((each) => matches(each, subject));
      const wanted = stored.filter((sequence) => isWanted(subjects[sequence]!));
      const pending = wanted.filter((sequence) => delivered[i]!.has(sequence)).length;
      const info = await consumer.api("INFO");
      assert.deepEqual([info.num_ack_pending, info.num_pending], [pending, wanted.length - pending], `${i}: ${remove}`);
    }
  }
});

virtualTest("the last of 100 consumers releases all the messages that it acks at once", threeNodes, async (servers) => {
  await servers.client.createStream({ ...STREAM, retention: "interest" });
  await createConsumers(servers, 99, () => ({ filter_subject: "s.b.*" }));
  await TestConsumer.create(servers, "S", "c", { ack_policy: "all", max_ack_pending: -1 });
  await fill(servers, 1_900, (i) => i === 500 ? "s.b.1" : "s.a.1");
  const { consumer, deliveries } = await withPending(servers, "c", 1_900, { ack_policy: "all" });
  await consumer.ack(deliveries[1_898]);
  assert.deepEqual(await sequencesIn(servers), [501, 1_900]);
});

const CHANGES = {
  "a narrower filter": {
    operation: "CONSUMER.CREATE.S.c",
    request: { stream_name: "S", config: { durable_name: "c", ack_policy: "explicit", filter_subject: "s.a.0" } },
    isKept: (sequence: number) => sequence % 6 === 1,
  },
  "a reset": {
    operation: "CONSUMER.RESET.S.c",
    request: { seq: MANY - 9 },
    isKept: (sequence: number) => sequence >= MANY - 9,
  },
};

for (const [name, { operation, request, isKept }] of Object.entries(CHANGES)) {
  const expected = range(1, MANY).filter((sequence) => isKept(sequence) || sequence % 6 === 2);
  const interestStream = async (servers: VirtualJetStream) => {
    await servers.client.createStream({ ...STREAM, retention: "interest" });
    await TestConsumer.create(servers, "S", "other", { filter_subject: "s.b.1" });
    await TestConsumer.create(servers, "S", "c");
    await fill(servers, MANY, subjectOf);
  };

  virtualTest(`${name} has removed the messages without interest when it is confirmed`, standalone, async (servers) => {
    await interestStream(servers);
    assert.equal((await servers.client.api(operation, request)).error, undefined);
    assert.deepEqual(await sequencesIn(servers), expected);
    await servers.restart();
    assert.deepEqual(await sequencesIn(servers), expected);
  });

  virtualTest(`the removal after ${name} is atomic, also across a leader change`, threeNodes, async (servers) => {
    await interestStream(servers);
    const { contents } = (await servers.harness.leader()).server!.machine.state.streams.get("S")!.stream!;
    servers.client.send(`$JS.API.${operation}`, request);
    await servers.clock.until(() => contents.size < MANY, 5_000, "the removal");
    assert.equal(contents.size, expected.length);
    await servers.harness.failOver();
    await servers.clock.advance(1_000);
    assert.deepEqual(await sequencesIn(servers), expected);
  });
}

virtualTest("the filters of a work queue's many consumers stay disjoint", threeNodes, async (servers) => {
  await servers.client.createStream({ ...STREAM, retention: "workqueue" });
  await createConsumers(servers, 12, (i) => ({ filter_subject: `s.${i}.*` }));
  const wide = await TestConsumer.create(servers, "S", "wide", {
    filter_subjects: range(1, 1_001).map((i) => `s.w.${i}`),
  });
  const errorOf = async (name: string, ...filters: string[]) =>
    (await new TestConsumer(servers, "S", name).configure({ filter_subjects: filters })).error?.err_code;
  await servers.harness.failOver();
  assert.deepEqual(
    [await errorOf("new", "s.x.x", "s.11.x"), await errorOf("new", "s.w.1001"), await errorOf("c3", "s.4.x")],
    [10100, 10100, 10100],
  );
  assert.deepEqual([await errorOf("new", "s.w.1002"), await errorOf("c3", "s.3.x")], [undefined, undefined]);
  await wide.api("DELETE");
  assert.deepEqual([await errorOf("second", "s.w.1", "s.3.y"), await errorOf("third", "s.3.y")], [undefined, 10100]);
});

for (const servers of [standalone, threeNodes]) {
  virtualTest(
    "of concurrent requests for one filter of a work queue, exactly one succeeds",
    servers,
    async (servers) => {
      const { client, clock } = servers;
      await client.createStream({ ...STREAM, retention: "workqueue" });
      await createConsumers(servers, 2, (i) => ({ filter_subject: `s.${i}.*` }));
      const rounds = [["c0", "c1"], ["c0", "new1"], ["new2", "c1"], ["c1", "new3", "c0", "new4"]];
      for (const [round, names] of rounds.entries()) {
        for (const length of [1, 3_000]) {
          const filter_subjects = range(1, length).map((i) => `s.round${round}of${length}.${i}`);
          const replies = names.map((name) => {
            const durable_name = name.startsWith("new") ? `${name}of${length}` : name;
            const config = { durable_name, ack_policy: "explicit", filter_subjects };
            return client.send(`$JS.API.CONSUMER.CREATE.S.${durable_name}`, { stream_name: "S", config });
          });
          await clock.until(() => replies.every((each) => each.length > 0), 5_000, "the replies");
          const errors = replies.map(([reply]) => JSON.parse(reply!.text).error?.err_code ?? 0);
          assert.deepEqual(errors.sort(), [0, ...names.slice(1).map(() => 10100)], `${names} with ${length} filters`);
        }
      }
    },
  );
}
