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
