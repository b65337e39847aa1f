import assert from "node:assert/strict";
import fc from "fast-check";
import { rounds } from "../../../tests/support/series.ts";
import { CorruptFile } from "../nats_store/mod.ts";
import type { MessageBus } from "../../ports/message_bus.ts";
import type { LoadedMessage } from "../../protocol/jetstream/mod.ts";
import type { LocalSource } from "./inventory.ts";
import { RemoteSource, SourceLost, SourceServer } from "./remote_source.ts";

const STREAM = { account: "$G", name: "A" };

function message(sequence: number, size: number): LoadedMessage {
  const bytes = (length: number, value: number) => new Uint8Array(length).fill(value);
  const parts = { subject: bytes(3, 97), headers: bytes(size % 7, 1), payload: bytes(size, sequence) };
  return { sequence, timestamp: 2n ** 60n + BigInt(sequence), ...parts };
}

/** `fault` is called with the number of each request. It returns whether the reply is lost. */
function remote(server: () => SourceServer, maxPayload: number, fault = (_request: number) => false): RemoteSource {
  let requests = 0;
  const request: MessageBus["request"] = (_subject, bytes) => {
    const isLost = fault(++requests);
    const payload = server().reply(bytes, maxPayload).slice();
    assert.ok(payload.length <= maxPayload);
    return Promise.resolve(isLost ? { kind: "timeout" } : { kind: "reply", payload });
  };
  return new RemoteSource({ request }, "subject", () => "id");
}

function serverOf(source: object): SourceServer {
  return new SourceServer(source as LocalSource);
}

async function read(source: RemoteSource): Promise<LoadedMessage[]> {
  return await Array.fromAsync(source.messages(STREAM), ({ subject, headers, payload, ...rest }) => (
    { ...rest, subject: subject.slice(), headers: headers.slice(), payload: payload.slice() }
  ));
}

Deno.test("messages of any size arrive once, whatever the chunk size, although replies get lost", async () => {
  const cases = fc.asyncProperty(
    fc.array(fc.nat(600)),
    fc.integer({ min: 20, max: 900 }),
    async (sizes, maxPayload) => {
      const messages = sizes.map((size, i) => message(i + 1, size));
      const server = serverOf({ messages: () => messages });
      assert.deepEqual(await read(remote(() => server, maxPayload, (request) => request % 3 === 1)), messages);
    },
  );
  await fc.assert(cases, { numRuns: rounds(30, 1_000), seed: 1 });
  const large = [message(1, 2_000_000), message(2, 1)];
  const server = serverOf({ messages: () => large });
  assert.deepEqual(await read(remote(() => server, 2 ** 20)), large);
});

Deno.test("a transfer fails if its node restarts, or cannot read on", async () => {
  const source = { messages: () => [message(1, 500)] };
  let server = serverOf(source);
  const restart = (request: number) => (request === 3 && (server = serverOf(source)), false);
  await assert.rejects(read(remote(() => server, 100, restart)), SourceLost);
  server = serverOf({ ...source, hasChanged: true });
  await assert.rejects(read(remote(() => server, 100)), CorruptFile);
  for (const text of ["", "null", '{"transfer":"id","index":0,"stream":null}']) {
    assert.equal(server.reply(new TextEncoder().encode(text), 100).length, 1);
  }
});

Deno.test("an inventory keeps its times, and a configuration whatever its keys are", async () => {
  const inventory = { streams: [{ content: { created: 2n ** 62n, config: { metadata: { created: "today" } } } }] };
  const server = serverOf({ inventory: () => inventory });
  assert.deepEqual(await remote(() => server, 30).inventory(), inventory);
});
