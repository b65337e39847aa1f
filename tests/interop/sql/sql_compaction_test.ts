/** An SQL store deletes the rows of messages that were removed from the middle of a stream. */
import assert from "node:assert/strict";
import { Kvm } from "@nats-io/kv";
import { connect } from "@nats-io/transport-node";
import type { MessageLog } from "../../../src/ports/store.ts";
import { eventually } from "../../support/deadline.ts";
import { connect as connectDatabase, sqlPlaces } from "../../support/store/sql_place.ts";
import { sqlScenarios } from "../../support/store/sql_scenario.ts";
import { limitsWith, put, putMany, sequencesOf, start } from "../../support/store/store_messages.ts";

for (const kind of ["postgres", "mysql"] as const) {
  const test = sqlScenarios(kind);

  test("compaction keeps live messages, and tells removed ones from lost ones after a restart", async (_, args) => {
    const place = sqlPlaces(kind, () => Promise.resolve(args.at(-1)!), (store) => store)();
    let store = place.open(limitsWith({}));
    await start(store);
    let { messages } = await store.createChannel("foo");
    putMany(messages, "foo", 1, 10);
    messages.skipTo(13);
    putMany(messages, "foo", 13, 10_000);
    await messages.flush();
    const isLive = (sequence: number) =>
      sequence > 10_000 || sequence % 1_000 === 0 || (sequence > 6_000 && sequence % 7 > 0);
    const pause = async () => {
      put(messages, "foo", messages.last + 1, "meanwhile");
      await messages.flush();
    };
    assert.equal(await messages.compact!({ isLive, pause }), true);
    const live = [1, ...Array.from({ length: messages.last }, (_, i) => i + 1).filter(isLive), 20_000, 30_000];
    assert.equal(await messages.skipRemoved!(20_000), true);
    put(messages, "foo", 20_000, "after removed ones");
    put(messages, "foo", 30_000, "after lost ones");
    await messages.flush();
    const compacted = (log: MessageLog) => [5, 11, 12, 13, 19_999, 20_001].filter((each) => log.wasCompacted!(each));
    const before = [messages.count, messages.bytes, compacted(messages)];
    assert.deepEqual([before[0], before[2]], [live.length, [5, 13, 19_999]]);
    await store.close();
    store = place.open(limitsWith({}));
    const recovered = (await start(store)).channels.get("foo")!;
    ({ messages } = recovered.store);
    assert.deepEqual([messages.count, messages.bytes, compacted(messages)], before);
    assert.deepEqual([await sequencesOf(messages), recovered.notes?.size], [live, 0]);
    await store.close();
  });

  test("a bucket with one old key frees the rows of overwritten values, and survives a kill", async (fixture, args) => {
    const open = async () => {
      const { server, url } = await fixture.server(["-js", ...args]);
      const connection = await connect({ servers: url, reconnect: false });
      return { server, bucket: await new Kvm(connection).create("b") };
    };
    const { server, bucket } = await open();
    await bucket.put("old", "stays");
    for (let i = 0; i < 100; i++) await bucket.put(`k${i % 3}`, `${i}`.padEnd(60_000));
    const database = await connectDatabase(kind, args.at(-1)!);
    fixture.finally(() => database.close());
    const rows = async () => Number((await database.query({ text: "SELECT COUNT(*) FROM Messages" }))[0]![0]);
    await eventually(async () => await rows() < 40 || undefined, "the compaction");
    await server.kill();
    const { bucket: again } = await open();
    const values = await Promise.all(
      ["old", "k0", "k1", "k2"].map(async (key) => (await again.get(key))?.string().trim()),
    );
    assert.deepEqual([values, await again.put("new", "1")], [["stays", "99", "97", "98"], 102]);
  });
}
