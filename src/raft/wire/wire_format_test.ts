import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import fc from "fast-check";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { Malformed } from "../../protocol/bytes/varint.ts";
import { cutIntoChunks, isChunk, Reassembly } from "./chunks.ts";
import type { Entry, Header, Membership, Message } from "../core/mod.ts";
import { crc32c } from "./checksums.ts";
import { decodeMessage, encodeMessage, entryFrom, entryKind, entryPayload, NO_BOOT } from "./wire_format.ts";
import { rounds } from "../../../tests/support/series.ts";
import { anyCharacter } from "../../../tests/support/any_character.ts";

const envelope = { clusterId: "test", fromBoot: "0123456789abcdef", toBoot: NO_BOOT, maxPayload: 1_048_576 };

/** Like fc.record, but generates plain objects. */
function record<T>(model: { [K in keyof T]: fc.Arbitrary<T[K]> }): fc.Arbitrary<T> {
  return fc.record(model, { noNullPrototype: true }) as fc.Arbitrary<T>;
}

const number = fc.oneof(fc.nat(), fc.maxSafeNat());
const id = fc.string({ unit: anyCharacter, maxLength: 30 });
const membership: fc.Arbitrary<Membership> = record({
  members: fc.array(record({ id, incarnation: id, voter: fc.boolean() }), { maxLength: 9 }),
});
const header: fc.Arbitrary<Header> = record({
  from: id,
  incarnation: id,
  to: id,
  expected: id,
  term: number,
  identity: id,
  founders: id,
});
const disk = fc.constantFrom("ok" as const, "slow" as const, "full" as const);
const payload = fc.uint8Array({ maxLength: 300 });
const body = fc.oneof(
  record({ kind: fc.constantFrom("operations" as const, "facts" as const), payload }),
  record({ kind: fc.constant("no-op" as const) }),
  record({ kind: fc.constant("membership" as const), membership }),
  record({ kind: fc.constant("identity" as const), identity: id }),
);

const message: fc.Arbitrary<Message> = fc.oneof(
  fc.tuple(
    header,
    record({ kind: fc.constant("pre-vote" as const), lastIndex: number, lastTerm: number, hint: fc.boolean() }),
  ),
  fc.tuple(
    header,
    record({
      kind: fc.constant("vote" as const),
      lastIndex: number,
      lastTerm: number,
      hint: fc.boolean(),
      transfer: fc.boolean(),
    }),
  ),
  fc.tuple(
    header,
    record({
      kind: fc.constantFrom("pre-vote reply" as const, "vote reply" as const),
      reason: fc.constantFrom("granted" as const, "leader known" as const, "blank" as const),
      forTerm: number,
      guardTicks: number,
      guardLeader: id,
    }),
  ),
  fc.tuple(
    header,
    record({
      kind: fc.constant("append" as const),
      sequence: number,
      prevIndex: fc.nat(),
      prevTerm: number,
      commit: number,
      comparison: number,
      bodies: fc.array(body, { maxLength: 6 }),
    }),
  ).map(([head, { bodies, ...rest }]) => {
    const entries = bodies.map((one, i) => ({ ...one, index: rest.prevIndex + 1 + i, term: rest.prevTerm }) as Entry);
    return [head, { ...rest, entries }] as const;
  }),
  fc.tuple(header, record({ kind: fc.constant("append reply" as const), match: number, disk })),
  fc.tuple(
    header,
    record({
      kind: fc.constant("append refusal" as const),
      sequence: number,
      comparison: number,
      prevIndex: number,
      conflictTerm: number,
      conflictIndex: number,
      lastIndex: number,
      disk,
    }),
  ),
  fc.tuple(header, record({ kind: fc.constant("removed" as const), index: number })),
  fc.tuple(
    header,
    record({
      kind: fc.constant("heartbeat" as const),
      commit: number,
      commitTerm: number,
      round: number,
      sentAt: fc.integer({ min: -1 }),
      successor: id,
    }),
  ),
  fc.tuple(
    header,
    record({
      kind: fc.constant("heartbeat reply" as const),
      round: number,
      sentAt: fc.integer({ min: -1 }),
      applied: number,
      installing: number,
      installingTerm: number,
      disk,
    }),
  ),
  fc.tuple(header, record({ kind: fc.constant("timeout now" as const), unfinished: fc.boolean() })),
  fc.tuple(header, record({ kind: fc.constant("goodbye" as const), guardTicks: number })),
  fc.tuple(
    header,
    record({
      kind: fc.constant("snapshot announce" as const),
      snapshot: record({
        index: number,
        term: number,
        membership: record({ index: number, membership }),
        identity: id,
      }),
    }),
  ),
  fc.tuple(header, record({ kind: fc.constant("snapshot reply" as const), match: number, failed: fc.boolean() })),
).map(([head, rest]) => ({ ...head, ...rest }) as Message);

Deno.test("CRC-32C of the well-known check value, in one piece or several", () => {
  const bytes = new TextEncoder().encode("123456789");
  assert.equal(crc32c(bytes), 0xe3069283);
  assert.equal(crc32c(bytes, 4, 9, crc32c(bytes, 0, 4)), 0xe3069283);
  assert.equal(crc32c(new Uint8Array(0)), 0);
});

Deno.test("a message survives encoding and decoding", () => {
  fc.assert(
    fc.property(message, (sent) => {
      const { message: got, envelope: around } = decodeMessage(encodeMessage(sent, envelope), "test");
      assert.deepEqual(got, sent);
      assert.deepEqual(around, envelope);
    }),
    { seed: 1 },
  );
});

Deno.test("a heartbeat reply reports its room within limits", () => {
  const header = { from: "a", incarnation: "a", to: "a", expected: "a", identity: "a", founders: "a", term: 1 };
  const fields = { round: 1, sentAt: 1, applied: 9, installing: 0, installingTerm: 0, disk: "low" } as const;
  for (const [bytes, received] of [[500, 500], [-40, -40], [-5_000, -100], [Infinity, 2 ** 50 - 100]] as const) {
    const sent = { kind: "heartbeat reply", ...header, ...fields, room: { bytes, margin: 100, index: 7 } } as const;
    const { message } = decodeMessage(encodeMessage(sent, envelope), "test");
    assert.deepEqual(message, { ...sent, room: { ...sent.room, bytes: received } });
    const room = { ...sent.room, headroom: 150, files: 3 };
    const whole = decodeMessage(encodeMessage({ ...sent, room }, envelope), "test").message;
    assert.deepEqual(whole, { ...sent, room: { ...room, bytes: Math.min(bytes, received) } });
  }
});

Deno.test("consecutive messages that differ in one name keep their own names", () => {
  const names = { from: "a", incarnation: "a", to: "a", expected: "a", identity: "a", founders: "a" };
  const usual = { message: { kind: "removed", index: 1, term: 1, ...names } as const, envelope };
  const others = [
    ...Object.keys(names).map((name) => ({ message: { ...usual.message, [name]: "ab" }, envelope })),
    ...["clusterId", "fromBoot", "toBoot"].map((name) => ({
      ...usual,
      envelope: { ...envelope, [name]: "f".repeat(16) },
    })),
  ];
  for (const sent of others.flatMap((other) => [usual, other])) {
    assert.deepEqual(decodeMessage(encodeMessage(sent.message, sent.envelope).slice(), sent.envelope.clusterId), sent);
  }
});

Deno.test("an entry survives encoding and decoding", () => {
  fc.assert(
    fc.property(body, (one) => {
      const entry = { ...one, index: 7, term: 3 } as Entry;
      assert.deepEqual(entryFrom(entryKind(entry), 7, 3, entryPayload(entry)), entry);
    }),
    { seed: 1 },
  );
});

Deno.test("any change or truncation of a message is detected", () => {
  fc.assert(
    fc.property(message, fc.nat(), fc.integer({ min: 1, max: 255 }), (sent, where, change) => {
      const bytes = encodeMessage(sent, envelope);
      const at = where % bytes.length;
      const flipped = bytes.slice();
      flipped[at]! ^= change;
      assert.throws(() => decodeMessage(flipped, "test"), Malformed);
      assert.throws(() => decodeMessage(bytes.slice(0, at), "test"), Malformed);
    }),
    { seed: 1 },
  );
});

Deno.test("a message of another cluster id is refused by name", () => {
  const sent: Message = {
    kind: "timeout now",
    unfinished: false,
    from: "a",
    incarnation: "",
    to: "b",
    expected: "",
    term: 1,
    identity: "",
    founders: "",
  };
  assert.throws(() => decodeMessage(encodeMessage(sent, envelope), "other"), /message of cluster test/);
});

Deno.test("noise on the subjects is refused and nothing else happens", () => {
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 200 }), (noise) => {
      try {
        if (isChunk(noise)) new Reassembly().take(noise);
        else decodeMessage(noise, "test");
        assert.fail("noise was taken for a message");
      } catch (error) {
        assert.ok(error instanceof Malformed, String(error));
      }
    }),
    { numRuns: rounds(300, 5_000), seed: 1 },
  );
});

Deno.test("chunks reassemble into the message, and lost, duplicated or mixed chunks never yield another", () => {
  for (let seed = 1; seed <= 200; seed++) {
    const random = new SeededRandom(seed);
    const faults = seed % 2 === 0;
    const messages = Array.from({ length: 5 }, () => {
      const bytes = new Uint8Array(random.between(2000, 20_000));
      random.fill(bytes);
      return bytes;
    });
    const reassembly = new Reassembly();
    const made: Uint8Array[] = [];
    const streams = messages.map((bytes, i) => cutIntoChunks(bytes, i < 3 ? "a" : "b", "00000000000000aa", i, 2048));
    const a = streams.slice(0, 3).flat();
    const b = streams.slice(3).flat();
    while (a.length + b.length > 0) {
      const piece = (random.chance(0.5) && a.length > 0 ? a : b.length > 0 ? b : a).shift()!;
      if (faults && random.chance(0.02)) continue;
      for (let times = faults && random.chance(0.02) ? 2 : 1; times > 0; times--) {
        const whole = reassembly.take(piece);
        if (whole !== undefined) made.push(whole);
      }
    }
    for (const whole of made) assert.ok(messages.some((bytes) => Buffer.from(bytes).equals(whole)), `seed ${seed}`);
    if (!faults) assert.equal(made.length, 5, `seed ${seed}`);
  }
});

Deno.test("a message above the size limit is dropped, and one at the limit is not", () => {
  for (const [size, isWhole] of [[5000, true], [5001, false]] as const) {
    const reassembly = new Reassembly(5000);
    const pieces = cutIntoChunks(new Uint8Array(size), "a", "00000000000000aa", 1, 2048);
    const made = pieces.map((piece) => reassembly.take(piece)).filter((whole) => whole !== undefined);
    assert.deepEqual([made.length, reassembly.lost > 0, reassembly.bytes], [isWhole ? 1 : 0, !isWhole, 0]);
  }
});

Deno.test("many senders of unfinished messages do not fill the memory", () => {
  const reassembly = new Reassembly();
  const [first] = cutIntoChunks(new Uint8Array(5000), "a", "00000000000000aa", 1, 2048);
  for (let i = 0; i < 1000; i++) {
    const [other] = cutIntoChunks(new Uint8Array(5000), `sender ${i}`, "00000000000000aa", 1, 2048);
    reassembly.take(other!);
  }
  reassembly.take(first!);
  assert.ok(reassembly.senders <= 64);
});
