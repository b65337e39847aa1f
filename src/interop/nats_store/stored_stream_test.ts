import assert from "node:assert/strict";
import fc from "fast-check";
import { messageLine } from "../../../tests/support/jetstream/jetstream_dump.ts";
import { filesOf, goldenStore, STORE_KEY } from "../../../tests/support/jetstream/nats_server_stores.ts";
import { rounds } from "../../../tests/support/series.ts";
import { base64Of, joined } from "../../protocol/bytes/bytes.ts";
import { parseApiTime } from "../../protocol/jetstream/mod.ts";
import { BlockReader, CorruptFile, openStream, type StoredStream, type StreamFolder } from "./mod.ts";

type Contents = Map<string, Uint8Array>;

/** Returns the files of one stream, by their paths in its folder. */
function streamFiles(store: string, stream: string, account = "$G"): Contents {
  const prefix = `jetstream/${account}/streams/${stream}/`;
  const files = [...filesOf(goldenStore(store))].filter(([path]) => path.startsWith(prefix));
  return new Map(files.map(([path, content]) => [path.slice(prefix.length), content]));
}

function open(files: Contents, name: string, key: string | undefined = STORE_KEY, account = "$G"): StoredStream {
  const folder: StreamFolder = {
    read: (path) => files.get(path),
    list: (directory) => {
      const below = [...files.keys()].filter((path) => path.startsWith(`${directory}/`));
      return [...new Set(below.map((path) => path.slice(directory.length + 1).split("/")[0]!))].sort();
    },
  };
  const steps = openStream(folder, name, { secret: key === "" ? undefined : { key, account } });
  for (let step = steps.next();; step = steps.next()) if (step.done) return step.value;
}

function linesOf(stream: StoredStream, after?: number): string[] {
  const lines: string[] = [];
  for (const { sequence, timestamp, subject, headers, payload } of stream.messages(after)) {
    const name = new TextDecoder().decode(subject);
    lines.push(messageLine(sequence, String(timestamp), name, base64Of(headers), base64Of(payload)));
  }
  return lines;
}

function expectedLines(store: string, stream: string, account = "$G"): string[] {
  return goldenStore(store).accounts[account]!.streams[stream]!.messages
    .map((line) => line.replace(/ (\S+)/, (_, time) => ` ${parseApiTime(time)}`));
}

/** Returns the offset of a message's record in a plain block. */
function offsetOf(files: Contents, block: number, sequence: number): number {
  const reader = new BlockReader(files.get(`msgs/${block}.blk`)!, "ORDERS", block);
  for (let kind = reader.next(); kind !== undefined; kind = reader.next()) {
    if (kind === "message" && reader.sequence === sequence) return reader.start;
  }
  throw new Error(`block ${block} has no message ${sequence}`);
}

for (const store of ["2.9", "2.10", "2.14", "2.15", "2.9-aes", "2.10-aes", "2.15-chacha", "2.14-accounts"]) {
  Deno.test(`the streams of store ${store} read as nats-server served them`, () => {
    for (const [account, { streams }] of Object.entries(goldenStore(store).accounts)) {
      for (const [name, { state, created, consumers }] of Object.entries(streams)) {
        const stream = open(streamFiles(store, name, account), name, STORE_KEY, account);
        assert.deepEqual([...stream.corruption, ...stream.warnings], []);
        assert.deepEqual(linesOf(stream), expectedLines(store, name, account));
        const { count: messages, bytes, first, last } = stream;
        assert.deepEqual({ messages, bytes, first_seq: last === 0 ? 0 : first, last_seq: last }, state, name);
        assert.equal(stream.created, parseApiTime(created));
        assert.deepEqual(
          stream.consumers.map(({ name, state }) => [name, state?.delivered.consumer ?? 0, state?.pending.length ?? 0]),
          Object.entries(consumers).map(([name, info]) => [name, info.delivered, info.num_ack_pending]).sort(),
        );
      }
    }
  });
}

Deno.test("a consumer's state has its pending and redelivered messages", () => {
  const { ackFloor, delivered, pending, redelivered } = open(streamFiles("2.14", "JOBS"), "JOBS").consumers[0]!.state!;
  assert.deepEqual([ackFloor, delivered], [{ consumer: 1, stream: 1 }, { consumer: 9, stream: 8 }]);
  assert.deepEqual(pending.map(({ sequence }) => sequence), [2, 5, 6]);
  assert.deepEqual(redelivered, [{ sequence: 2, count: 1 }]);
});

Deno.test("deleted messages stay deleted in the store of a killed server", () => {
  for (const store of ["2.9-killed", "2.14-killed"]) {
    for (const name of ["ORDERS", "JOBS", "PURGED", "OBJ_files"]) {
      const stream = open(streamFiles(store, name), name);
      assert.deepEqual([stream.corruption, linesOf(stream)], [[], expectedLines(store, name)], `${store} ${name}`);
      assert.equal(stream.last, goldenStore(store).accounts.$G!.streams[name]!.state.last_seq);
    }
  }
});

Deno.test("reading continues after any sequence", () => {
  const stream = open(streamFiles("2.15-chacha", "ORDERS"), "ORDERS");
  const all = linesOf(stream);
  for (const after of [5, 6, 7, 30, 31, 70, 72]) {
    assert.deepEqual(linesOf(stream, after), all.filter((line) => parseInt(line) > after));
  }
});

Deno.test("a missing key, a wrong key and another account's key are told apart from corruption", () => {
  const files = streamFiles("2.10-aes", "ORDERS");
  assert.throws(() => open(files, "ORDERS", ""), /meta.inf: it is encrypted, and no key is configured/);
  assert.throws(() => open(files, "ORDERS", "another"), /encrypted with another key/);
  assert.throws(() => open(files, "ORDERS", STORE_KEY, "SHOP"), /encrypted with another key/);
});

Deno.test("a corrupt record is named, and costs only its own message", () => {
  const files = streamFiles("2.9", "ORDERS");
  const offset = offsetOf(files, 1, 10);
  files.get("msgs/1.blk")![offset + 100]! ^= 1;
  const stream = open(files, "ORDERS");
  assert.match(
    stream.corruption.join(),
    new RegExp(`^msgs/1.blk: the \\d+ bytes at offset ${offset}, after message 9,`),
  );
  assert.deepEqual(linesOf(stream), expectedLines("2.9", "ORDERS").filter((line) => !line.startsWith("10 ")));
});

Deno.test("a corrupt record of a deleted message is not reported", () => {
  const files = streamFiles("2.9", "ORDERS");
  files.get("msgs/1.blk")![offsetOf(files, 1, 7) + 100]! ^= 1;
  const { corruption, warnings } = open(files, "ORDERS");
  assert.deepEqual(corruption, []);
  assert.match(warnings.join(), /held no live message/);
});

Deno.test("a missing block is corruption, whether it is the oldest, an inner or the newest one", () => {
  for (const block of [1, 2, 3]) {
    const files = streamFiles("2.14", "ORDERS");
    files.delete(`msgs/${block}.blk`);
    const { corruption, last } = open(files, "ORDERS");
    assert.match(corruption.join(), new RegExp(`msgs/${block}.blk is missing`));
    assert.equal(last, 72);
  }
  const files = streamFiles("2.9", "ORDERS");
  files.delete("msgs/2.blk");
  assert.match(open(files, "ORDERS").corruption.join(), /msgs\/2.blk is missing/);
});

Deno.test("an incomplete last write is dropped with a warning, but a truncated block is corruption", () => {
  const files = streamFiles("2.14-killed", "JOBS");
  const block = files.get("msgs/1.blk")!;
  files.set("msgs/1.blk", joined([block, block.subarray(0, 25)]));
  const torn = open(files, "JOBS");
  assert.deepEqual([torn.corruption, linesOf(torn)], [[], expectedLines("2.14-killed", "JOBS")]);
  assert.match(torn.warnings.join(), /the 25 bytes at offset \d+, after message 12, are an incomplete write/);
  const stopped = streamFiles("2.14", "EVENTS");
  stopped.set("msgs/1.blk", stopped.get("msgs/1.blk")!.subarray(0, -60));
  assert.match(open(stopped, "EVENTS").corruption.join(), /msgs\/1.blk ends before the messages 8 to 9/);
});

Deno.test("an interrupted purge counts as done once its new block exists", () => {
  const files = streamFiles("2.14", "PURGED");
  for (const [path, content] of [...files].filter(([path]) => path.endsWith(".blk"))) {
    files.delete(path);
    files.set(path.replace("msgs", "__new_msgs__"), content);
  }
  files.set("msgs/1.blk", streamFiles("2.14", "JOBS").get("msgs/1.blk")!);
  const { count, last, corruption } = open(files, "PURGED");
  assert.deepEqual({ count, last, corruption }, { count: 0, last: 7, corruption: [] });
});

Deno.test("a block that changes after it was verified is not read", () => {
  const files = streamFiles("2.14", "JOBS");
  const stream = open(files, "JOBS");
  files.set("msgs/1.blk", files.get("msgs/1.blk")!.subarray(0, -30));
  assert.throws(() => linesOf(stream), /msgs\/1.blk: it has changed while it was read/);
});

Deno.test("no changed or cut file silently loses or revives a message", () => {
  // The format has no checksum over the boundary between subject and payload.
  const identities = (lines: string[]) => lines.map((line) => line.split(" ", 2).join(" "));
  for (const store of ["2.14", "2.10-aes"]) {
    const original = streamFiles(store, "ORDERS");
    const expected = identities(expectedLines(store, "ORDERS"));
    const change = fc.tuple(fc.constantFrom(...original.keys()), fc.nat(), fc.integer({ min: 0, max: 255 }));
    const holds = fc.property(change, ([path, place, mask]) => {
      const bytes = original.get(path)!.slice();
      const at = place % Math.max(1, bytes.length);
      bytes[at]! ^= mask;
      let stream: StoredStream;
      try {
        stream = open(new Map(original).set(path, mask < 40 ? bytes.subarray(0, at) : bytes), "ORDERS");
      } catch (error) {
        return assert.ok(error instanceof CorruptFile && path.startsWith("meta."), String(error));
      }
      const lines = identities(linesOf(stream));
      if (stream.corruption.length === 0) assert.deepEqual(expected.filter((line) => !lines.includes(line)), []);
      if (stream.corruption.length + stream.warnings.length === 0) assert.deepEqual(lines, expected);
    });
    fc.assert(holds, { numRuns: rounds(40, 500), seed: 1 });
  }
});
