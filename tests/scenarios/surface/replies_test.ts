/** Holds JetStream to the advisories and the reply fields of the table, on a standalone server and in a cluster. */
import assert from "node:assert/strict";
import { type Json, standalone, threeNodes, virtualTest } from "../jetstream_api/virtual_jetstream.ts";
import { Scene } from "./scene.ts";
import { checkRows, ROWS } from "./table.ts";

const keysOf = (objects: readonly Json[]) => new Set(objects.flatMap((each) => Object.keys(each)));

Deno.test("each advisory and each field of a reply is sent, unless the table says that it is absent", async () => {
  const [one, three] = [await standalone("jetstream { domain: hub }"), await threeNodes()];
  const advisories = ROWS.filter(({ kind }) => kind === "advisories").map(({ place, name }) => {
    const subject = name === "ADVISORY.API" ? place + name : `${place}${name}.>`;
    return [name, [one, three].map(({ client }) => client.collect(subject))] as const;
  });
  const scenes = [new Scene(one), new Scene(three)];
  try {
    for (const scene of scenes) await scene.play();
    await three.harness.failOver();
    await three.clock.advance(10_000);
    await scenes[1]!.inspect();
    const losses = three.client.collect("$JS.EVENT.ADVISORY.STREAM.QUORUM_LOST.S");
    three.harness.followers[0]!.kill();
    await three.clock.advance(9_000);
    assert.equal(losses.length, 0);
    await three.clock.advance(9_000);
    assert.equal(losses.length, 1);
    assert.deepEqual([...one.failures(), ...three.failures()], []);
  } finally {
    one.stop();
    three.stop();
  }
  await checkRows("advisories", ({ status, name, sample }) => {
    const heard = new Map(advisories).get(name)!.flat().map(({ text }) => JSON.parse(text));
    if (status === "absent" || heard.length === 0) {
      return (status === "absent") === (heard.length === 0) ? undefined : `${heard.length} sent`;
    }
    const [type, ...fields] = sample.split(" ");
    if (!heard.every((each) => each.type.endsWith(`.v1.${type}`))) return `the type is ${heard[0].type}`;
    return ["id", "timestamp", ...fields].find((field) => !keysOf(heard).has(field));
  });
  await checkRows("fields", ({ place, status, name }) => {
    const [type = "", ...path] = place.split(".");
    const replies = scenes.flatMap(({ replies }) => replies.get(type) ?? []);
    const objects = path.reduce((found, key) => found.flatMap((each) => each[key] ?? []), replies);
    if (keysOf(objects).has(name) === (status === "works")) return undefined;
    return `${status === "works" ? "missing" : "sent"} ${
      JSON.stringify(replies.find(({ error }) => error)?.error ?? "")
    }`;
  });
});

virtualTest("a pause is announced at a consumer's creation, and when it runs out", standalone, async (servers) => {
  const { client, clock } = servers;
  const heard = client.collect("$JS.EVENT.ADVISORY.CONSUMER.PAUSE.S.C");
  const soon = () => ({ pause_until: new Date(Number(clock.wall() / 1_000_000n) + 5_000).toISOString() });
  const pausesAfter = async (wait: number) => {
    await clock.advance(wait);
    return heard.splice(0).map(({ text }) => JSON.parse(text).paused);
  };
  await client.createStream({ name: "S" });
  await client.api("CONSUMER.CREATE.S.C", { stream_name: "S", config: { durable_name: "C", ...soon() } });
  assert.deepEqual(await pausesAfter(4_000), [true]);
  assert.deepEqual(await pausesAfter(2_000), [false]);
  await client.api("CONSUMER.PAUSE.S.C", soon());
  await client.api("CONSUMER.PAUSE.S.C");
  assert.deepEqual(await pausesAfter(10_000), [true, false]);
  await client.api("CONSUMER.PAUSE.S.C", soon());
  await servers.restart();
  assert.deepEqual(await pausesAfter(10_000), [true, false]);
});

const withDefault = () => standalone("jetstream { limits { default_max_consumers: 1 } }");

virtualTest("default_max_consumers applies to a stream without a limit of its own", withDefault, async ({ client }) => {
  const codes = [];
  for (const [stream, limit] of [["PLAIN", -1], ["OWN", 2]] as const) {
    await client.createStream({ name: stream, max_consumers: limit });
    for (const name of ["A", "A", "B"]) {
      const request = { stream_name: stream, config: { durable_name: name } };
      codes.push((await client.api(`CONSUMER.CREATE.${stream}.${name}`, request)).error?.err_code);
    }
  }
  assert.deepEqual(codes, [undefined, undefined, 10026, undefined, undefined, undefined]);
});
