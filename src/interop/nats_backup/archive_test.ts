import assert from "node:assert/strict";
import type { LoadedMessage } from "../../protocol/jetstream/mod.ts";
import { writeVarint } from "../../protocol/bytes/varint.ts";
import { BlockWriter } from "./block_writer.ts";
import { ArchiveWriter, BadArchive, compressed, readArchive, uncompressed } from "./mod.ts";
import { TAR_END, tarFile } from "./tar.ts";

const encoder = new TextEncoder();
const CREATED = "2024-01-01T00:00:00Z";

function message(sequence: number, payload = encoder.encode(`m${sequence}`), headers = ""): LoadedMessage {
  return {
    sequence,
    timestamp: BigInt(sequence),
    subject: encoder.encode("s"),
    headers: encoder.encode(headers),
    payload,
  };
}

async function read(chunks: Iterable<Uint8Array>) {
  const queue = [...chunks];
  const all: LoadedMessage[] = [];
  const add = ({ subject, headers, payload, ...rest }: LoadedMessage) =>
    void all.push({ ...rest, subject: subject.slice(), headers: headers.slice(), payload: payload.slice() });
  const end = await readArchive(() => Promise.resolve(queue.shift()), "S", { created: 0n, add });
  return { ...end, messages: all.filter(({ sequence }) => end.isLive?.(sequence) ?? true) };
}

function tarOf(messages: readonly LoadedMessage[], last: number, ...more: readonly Uint8Array[]): Uint8Array[] {
  const writer = new ArchiveWriter("S");
  const blocks = messages.flatMap((each) => writer.add(each));
  return [...writer.begin({ name: "S" }, CREATED), ...blocks, ...writer.endMessages(last, 7n), ...more, TAR_END];
}

Deno.test("an archive keeps gaps, the last sequence and consumers with long names", async () => {
  const messages = [message(3), message(5, new Uint8Array(0), "NATS/1.0\r\nA: b\r\n\r\n"), message(2 ** 40)];
  const name = "ü".repeat(120);
  const state = {
    ...{ delivered: { consumer: 4, stream: 5 }, ackFloor: { consumer: 1, stream: 2 } },
    pending: [{ sequence: 3, consumerSequence: 2, timestamp: 9_000_000_000n }, {
      sequence: 5,
      consumerSequence: 3,
      timestamp: 11_000_000_000n,
    }],
    redelivered: [{ sequence: 3, count: 1 }],
  };
  const consumer = new ArchiveWriter("S").consumer(name, { max_deliver: 3 }, CREATED, state);
  const found = await read(compressed(tarOf(messages, 2 ** 41, ...consumer), true));
  assert.deepEqual([found.messages, found.last], [messages, 2 ** 41]);
  assert.deepEqual(found.consumers, [{ name, config: { max_deliver: 3 }, created: 1_704_067_200_000_000_000n, state }]);
});

Deno.test("a block is read in parts, whatever the sizes of its records", async () => {
  const sizes = [256 * 1024 - 31, 10, 256 * 1024 - 80, 10, 600_000, ...new Array(20).fill(100_000)];
  const messages = sizes.map((size, i) => message(i + 1, new Uint8Array(size).fill(i)));
  const chunks = [...compressed(tarOf(messages, 0), true)];
  const digest = ({ sequence, payload }: LoadedMessage) => [sequence, payload.length, payload[0], payload.at(-1)];
  assert.deepEqual((await read(chunks)).messages.map(digest), messages.map(digest));
  const unread = new Set<number>();
  await readArchive(async () => chunks.shift(), "S", { created: 0n, add: () => void unread.add(chunks.length) });
  assert.ok(unread.size > 2, `the messages arrive in ${unread.size} parts`);
});

Deno.test("no block begins like a compressed one", () => {
  const [block] = tarOf([message(1, new Uint8Array(0x706d63 - 31))], 0).filter(({ length }) => length > 0x700000);
  assert.notDeepEqual(block!.subarray(0, 3), encoder.encode("cmp"));
});

Deno.test("a tombstone deletes a message of an earlier block", async () => {
  const later = new BlockWriter("S", 9);
  later.addTombstone(2, 0n);
  const { messages } = await read(
    compressed(tarOf([1, 2, 3].map((each) => message(each)), 0, ...tarFile("msgs/9.blk", later.bytes)), true),
  );
  assert.deepEqual(messages.map(({ sequence }) => sequence), [1, 3]);
});

function entry(name: string, sequence: number, payload: string): Uint8Array {
  const head = new Uint8Array(50);
  const numbers = [name.length, 2 * sequence, sequence, 0, payload.length];
  return Uint8Array.of(
    ...head.subarray(0, numbers.reduce((at, each) => writeVarint(head, at, each), 0)),
    ...encoder.encode(name + payload),
  );
}

const ENTRIES = [
  encoder.encode("NATSARC1"),
  entry("state.json", 0, '{"last_seq":9,"consumer_count":1}'),
  entry("consumers/c", 0, '{"config":{},"state":{"delivered":{"stream_seq":4},"pending":{"4":{"Sequence":1}}}}'),
  entry("s", 4, "m4"),
  entry("", 0, ""),
];

Deno.test("the format of 2.15 is read in chunks of any size", async () => {
  const { messages, last, consumers } = await read(
    Array.from(uncompressed(ENTRIES, true), (byte) => Uint8Array.of(byte)),
  );
  assert.deepEqual([messages, last], [[message(4)], 9]);
  assert.deepEqual(consumers[0]!.state!.pending, [{ sequence: 4, consumerSequence: 1, timestamp: 0n }]);
});

Deno.test("an archive that ends early is refused, wherever it ends", async () => {
  for (const pieces of [ENTRIES, tarOf([message(1)], 5).slice(0, -1)]) {
    const plain = Uint8Array.from(pieces.flatMap((piece) => [...piece]));
    const ends = pieces === ENTRIES ? plain.keys() : Array.from({ length: plain.length / 128 + 1 }, (_, i) => i * 128);
    for (const end of ends) await assert.rejects(read(compressed([plain.subarray(0, end)], true)), BadArchive);
  }
});

Deno.test("corrupt, foreign and failed archives are refused with the reason", async () => {
  const block = new BlockWriter("other", 2);
  block.add(message(2));
  const text = encoder.encode("disk failed");
  const cases: [readonly Uint8Array[], RegExp][] = [
    [tarOf([], 0, ...tarFile("../../server.dat", text)), /leaves the stream/],
    [tarOf([], 0, ...tarFile("obs\\..\\meta.inf", text)), /leaves the stream/],
    [tarOf([], 0, ...tarFile("errors.txt", text)), /had failed: "disk failed"/],
    [tarOf([], 0, ...tarFile("msgs/2.blk", block.bytes)), /2\.blk.*corrupt/],
    [tarOf([], 0, ...tarFile("obs/c/o.dat", new Uint8Array(0))), /"c" has no meta\.inf/],
    [[...new ArchiveWriter("T").begin({ name: "T" }, CREATED), TAR_END], /of the stream "T"/],
    [[TAR_END], /no meta\.inf/],
    [[new Uint8Array(512).fill(1)], /tar header is invalid/],
  ];
  for (const [pieces, reason] of cases) await assert.rejects(read(compressed(pieces, true)), reason);
  await assert.rejects(read([encoder.encode("no S2 stream at all")]), BadArchive);
});
