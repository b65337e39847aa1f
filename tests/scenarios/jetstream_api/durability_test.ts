import assert from "node:assert/strict";
import { StandaloneStreams } from "../../../tests/support/standalone_streams.ts";

const REMOVALS = [
  { what: "a purge of a channel-backed stream", subject: "S", api: "PURGE", request: { keep: 1 }, left: [3] },
  { what: "a purge of an indexed stream", subject: "S.a", api: "PURGE", request: { keep: 1 }, left: [3] },
  { what: "a deletion", subject: "S.a", api: "MSG.DELETE", request: { seq: 2 }, left: [1, 3] },
];

for (const { what, subject, api, request, left } of REMOVALS) {
  Deno.test(`${what} succeeds only once it is durable`, async () => {
    const server = await new StandaloneStreams().start();
    await server.set("CREATE", { name: "S", subjects: [subject] });
    for (let i = 0; i < 3; i++) await server.request(subject, "x");
    const sequences = async () => (await server.messages("S")).map(({ seq }) => seq);

    server.disk.onCall = ({ kind }) => kind === "write" ? { code: "full" } : undefined;
    const { error } = await server.api(`STREAM.${api}.S`, request);
    assert.match(error.description, /a restart may undo it/);
    assert.deepEqual(await sequences(), left);

    server.disk.onCall = undefined;
    assert.equal((await server.api("STREAM.PURGE.S", { seq: 1 })).success, true);
    await server.restart("kill");
    assert.deepEqual(await sequences(), left);
    await server.stop();
  });
}

for (const api of ["CREATE", "UPDATE"]) {
  Deno.test(`STREAM.${api} succeeds only once the configuration is durable`, async () => {
    const server = await new StandaloneStreams().start();
    if (api === "UPDATE") await server.set("CREATE", { name: "S", subjects: ["S.*"] });
    const config = { name: "S", subjects: ["S.*"], max_msgs: 7 };
    server.disk.onCall = ({ kind, path }) => kind === "write" && path.includes("notes") ? { code: "full" } : undefined;
    for (const _attempt of [1, 2]) {
      assert.match((await server.api(`STREAM.${api}.S`, config)).error?.description, /a restart may undo it/);
    }
    server.disk.onCall = undefined;
    assert.equal((await server.api(`STREAM.${api}.S`, config)).error, undefined);
    await server.restart("kill");
    assert.equal((await server.api("STREAM.INFO.S")).config.max_msgs, 7);
    await server.stop();
  });
}

Deno.test("a purge records the cursors of many consumers before it succeeds", async () => {
  const server = await new StandaloneStreams().start();
  await server.set("CREATE", { name: "S", subjects: ["S.*"] });
  const names = Array.from({ length: 350 }, (_, i) => `C${i}`);
  const forAll = (api: string, request: (name: string) => string) =>
    server.wait(names.map((name) => server.send(`$JS.API.CONSUMER.${api}.S.${name}`, request(name))));
  await forAll("CREATE", (name) => JSON.stringify({ stream_name: "S", config: { durable_name: name } }));
  for (let i = 0; i < 3; i++) await server.request("S.a", "x");
  assert.equal((await server.api("STREAM.PURGE.S")).purged, 3);
  await server.restart("kill");
  const positions = (await forAll("INFO", () => "")).map((
    { delivered },
  ) => [delivered.consumer_seq, delivered.stream_seq]);
  assert.deepEqual(positions, names.map(() => [0, 3]));
  await server.stop();
});
