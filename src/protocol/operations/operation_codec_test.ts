import assert from "node:assert/strict";
import { decodeFacts, decodeOperations, encodeFacts, encodeOperations } from "./operation_codec.ts";
import type { Operation } from "./operations.ts";
import { MARKS } from "./operations.ts";
import { MessagePacker } from "./message_packer.ts";
import { PubMsg } from "../messages/client_messages.ts";
import { PubMsgOffsets } from "../messages/publish_request.ts";
import { Malformed } from "../bytes/varint.ts";

const text = new TextEncoder();

function publishOf(count: number): Operation {
  const packer = new MessagePacker();
  const offsets = new PubMsgOffsets();
  for (let i = 0; i < count; i++) {
    const encoded = PubMsg.encode({
      guid: `g${i}`,
      subject: "foo",
      data: new Uint8Array(i * 50).fill(i),
      connId: text.encode("c"),
    });
    assert.ok(offsets.decode(encoded, 0, encoded.length));
    packer.add(encoded, offsets, 0, 0, text.encode("me"));
  }
  return { kind: "publish", channel: "foo.bär", time: 1_795_340_807_324_174_445n, messages: packer.packed() };
}

const operations: Operation[] = [
  { kind: "set stream", channel: "foo", config: '{"name":"foo"}', created: 1_795_340_807_324_174_445n },
  {
    kind: "set consumer",
    channel: "foo",
    consumer: "c",
    group: "c:c",
    start: { kind: "sequence", sequence: 9 },
    config: "{}",
    created: 7n,
  },
  { kind: "delete consumer", channel: "foo", consumer: "c" },
  { kind: "delete message", channel: "foo", incarnation: 7, sequence: 12 },
  { kind: "set stream", channel: "foo", config: "{}", created: 7n, first: 3, size: 80 },
  { kind: "purge", channel: "$JS.s", incarnation: 7, filter: "a.>", before: 9, keep: 1 },
  { kind: "purge", channel: "s", incarnation: 7, filter: ">", before: 2 ** 52, keep: 0, advances: true },
  { kind: "remove messages", channel: "$JS.s", incarnation: 7, removed: [1, 3, 8, 8], exhausted: [5, 5] },
  { ...publishOf(2), conditional: true } as Operation,
  { ...publishOf(2), conditional: true, idCutoff: -5n } as Operation,
  { ...publishOf(1), idCutoff: 1_800_000_000_000_000_000n } as Operation,
  { kind: "correct time", channel: "foo", time: 1_800_000_000_000_000_000n },
  { kind: "set budget", node: "a", capacity: 2 ** 40 },
  { kind: "set time", record: "5 0 0 0   a " },
  { kind: "mark time", channel: "foo", offset: -1_800_000_000_000_000_000n, at: 5n, closes: true },
  {
    kind: "connect",
    clientId: "me",
    heartbeatInbox: "hb",
    connId: text.encode("x"),
    protocol: 1,
    pingInterval: -5,
    pingMaxOut: 88,
    replace: true,
  },
  { kind: "disconnect", clientId: "me", heartbeatInbox: "hb" },
  { kind: "create channel", channel: "foo" },
  { kind: "create channel", channel: "foo", last: 41 },
  { kind: "delete channel", channel: "foo", incarnation: 7, last: 12 },
  { kind: "delete channel", channel: "foo", incarnation: 7, last: 12, byOperator: true },
  { kind: "delete channel", channel: "foo", incarnation: 7, last: 12, byOperator: true, ignoresLast: true },
  { kind: "expire", channel: "foo", incarnation: 7, first: 3, byOperator: true },
  publishOf(5),
  {
    kind: "subscribe",
    clientId: "me",
    channel: "foo",
    queueGroup: "q",
    inbox: "in",
    ackInbox: "ack",
    maxInFlight: 3,
    ackWaitInSecs: -200,
    durableName: "d",
    start: { kind: "sequence", sequence: 2 ** 40 },
    replaceDurable: false,
  },
  {
    kind: "subscribe",
    clientId: "me",
    channel: "foo",
    queueGroup: "",
    inbox: "in",
    ackInbox: "ack",
    maxInFlight: 3,
    ackWaitInSecs: 30,
    durableName: "",
    start: { kind: "new" },
    replaceDurable: true,
  },
  { kind: "unsubscribe", clientId: "me", channel: "foo", inbox: "ack", remove: true },
  { kind: "expire", channel: "foo", incarnation: 3, first: 12 },
  {
    kind: "set limits",
    maxChannels: 3,
    channels: [{ pattern: ">", maxSubscriptions: 1, maxMessages: 2, maxBytes: 3, maxAge: 4n, maxInactivity: 5n }],
  },
];

Deno.test("decodeOperations() inverts encodeOperations()", () => {
  const decoded = decodeOperations(encodeOperations(operations));
  assert.equal(decoded.length, operations.length);
  decoded.forEach((operation, i) => {
    const wanted = operations[i]!;
    if (operation.kind === "publish" && wanted.kind === "publish") {
      assert.equal(operation.channel, wanted.channel);
      assert.equal(operation.time, wanted.time);
      assert.equal(operation.conditional, wanted.conditional);
      assert.equal(operation.idCutoff, wanted.idCutoff);
      assert.deepEqual([...operation.messages.bounds], [...wanted.messages.bounds]);
      assert.deepEqual(operation.messages.bytes, wanted.messages.bytes);
    } else assert.deepEqual(operation, wanted);
  });
});

Deno.test("encodeOperations() packs messages that are not adjacent", () => {
  const whole = publishOf(3);
  assert.ok(whole.kind === "publish");
  const bounds = Int32Array.from([...whole.messages.bounds.slice(0, MARKS), ...whole.messages.bounds.slice(2 * MARKS)]);
  const [decoded] = decodeOperations(
    encodeOperations([{ ...whole, messages: { ...whole.messages, count: 2, bounds } }]),
  );
  assert.ok(decoded?.kind === "publish");
  const end = decoded.messages.bounds;
  assert.equal(decoded.messages.count, 2);
  assert.equal(end[end.length - 1], decoded.messages.bytes.length);
});

Deno.test("decodeOperations() refuses every proper prefix that cuts an operation", () => {
  const encoded = encodeOperations([publishOf(3)]);
  for (let length = 1; length < encoded.length; length++) {
    assert.throws(() => decodeOperations(encoded.subarray(0, length)), Malformed);
  }
});

Deno.test("decodeFacts() inverts encodeFacts()", () => {
  const facts = [{ channel: "foo", incarnation: 4, subscriptionId: 9, sent: [1, 2, 2 ** 40], acknowledged: [] }, {
    channel: "foo",
    incarnation: 4,
    subscriptionId: 9,
    sent: [],
    acknowledged: [],
    complete: { lastSent: 0 },
  }];
  assert.deepEqual(decodeFacts(encodeFacts(facts)), facts);
});
