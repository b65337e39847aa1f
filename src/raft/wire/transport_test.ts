import assert from "node:assert/strict";
import type { Clock } from "../../ports/clock.ts";
import type { Handler, Inbound, MessageBus } from "../../ports/message_bus.ts";
import { joined } from "../../protocol/bytes/bytes.ts";
import type { Message } from "../core/mod.ts";
import { isAppendFrame } from "./append_frames.ts";
import { Transport } from "./transport.ts";

/** The transports of nodes a and b, which deliver at once. The link goes from a to b. */
class Pair {
  readonly received: Message[] = [];
  /** For each message on the link, whether it was a frame. */
  readonly framed: boolean[] = [];
  dropped = 0;
  losesOnLink = false;
  readonly #handlers = new Map<string, Handler>();
  readonly #a: Transport;
  readonly #b: Transport;

  constructor(appends: boolean) {
    const sender = { nodeId: "a", incarnation: "1", boot: "a".repeat(16) };
    const receiver = { nodeId: "b", incarnation: "2", boot: "b".repeat(16), offer: { reads: appends, appends } };
    this.#b = new Transport(this.#optionsOf(receiver));
    const send = (_: string, parts: readonly Uint8Array[]) => {
      const bytes = joined(parts);
      this.framed.push(isAppendFrame(bytes));
      if (!this.losesOnLink) this.#b.receive(bytes, sender);
      return true;
    };
    this.#a = new Transport({ ...this.#optionsOf(sender), directPath: { send, processAt: () => receiver, push() {} } });
    this.#b.send({ ...goodbye, from: "b", to: "a" });
    this.received.length = 0;
  }

  send(...messages: Message[]): void {
    for (const message of messages) this.#a.send(message);
  }

  #optionsOf({ nodeId, boot }: { nodeId: string; boot: string }) {
    const bus = {
      maxPayload: 1_048_576,
      onConnection() {},
      onBatchEnd() {},
      subscribe: (subject: string, handler: Handler) => void this.#handlers.set(subject, handler),
      publish: (subject: Uint8Array, buffer: Uint8Array) => {
        const inbound = { buffer, payloadStart: 0, payloadEnd: buffer.length } as Inbound;
        this.#handlers.get(new TextDecoder().decode(subject))?.(inbound);
      },
    } as unknown as MessageBus;
    const events = {
      message: (message: Message) => void this.received.push(message),
      dropped: () => void this.dropped++,
      readFrame() {},
      batchEnded() {},
    };
    const clock = { now: () => 0 } as Clock;
    return { clusterId: "test", nodeId, boot, control: bus, bulk: bus, events, clock, silence: 100 };
  }
}

const header = { from: "a", incarnation: "1", to: "b", expected: "", identity: "c", founders: "", term: 1 };
const goodbye: Message = { ...header, kind: "goodbye", guardTicks: 0 };
const reply: Message = { ...header, kind: "append reply", match: 1, disk: "ok" };
const rebound: Message = { ...reply, expected: "2" };

Deno.test("frames follow a whole message with the same addressing, if the receiver takes them", () => {
  for (const appends of [true, false]) {
    const pair = new Pair(appends);
    pair.send(reply, reply, rebound, rebound);
    assert.deepEqual(pair.framed, [false, appends, false, appends]);
    assert.deepEqual(pair.received, [reply, reply, rebound, rebound]);
  }
});

Deno.test("a receiver that has missed the addressing drops frames until the next control message", () => {
  for (const before of [[], [reply]]) {
    const pair = new Pair(true);
    pair.send(...before);
    pair.losesOnLink = true;
    pair.send(rebound);
    pair.losesOnLink = false;
    pair.send(rebound, goodbye, rebound, rebound);
    assert.deepEqual([pair.dropped, pair.received], [1, [...before, goodbye, rebound, rebound]]);
  }
});

/** A transport without links, whose messages the test delivers. */
function onNats(nodeId: string, boot: string, maxPayload = 8192) {
  const handlers = new Set<Handler>();
  const node = { sent: [] as Uint8Array[], lanes: "", events: [] as string[], reconnect() {} };
  const bus = {
    maxPayload,
    onConnection: (listener: () => void) => node.reconnect = listener,
    onBatchEnd() {},
    subscribe: (
      _: string,
      handler: Handler,
    ) => (handlers.add(handler), { unsubscribe: () => handlers.delete(handler) }),
    publish: (subject: Uint8Array, bytes: Uint8Array) => {
      node.lanes += String.fromCharCode(subject.at(-1)!);
      return node.sent.push(bytes.slice()) > 0;
    },
  } as unknown as MessageBus;
  const transport = new Transport({
    ...{ clusterId: "test", nodeId, boot: boot.repeat(16), control: bus, bulk: bus, silence: 100 },
    clock: { now: () => 0 } as Clock,
    events: {
      message: ({ kind }) => node.events.push(kind),
      dropped: (reason) => node.events.push(reason),
      readFrame() {},
      batchEnded() {},
    },
  });
  return Object.assign(node, {
    transport,
    handlers,
    send: (message: Message) => (transport.send(message), node.sent.splice(0)),
    take(buffers: Uint8Array[]): string[] {
      const [handler] = handlers;
      for (const buffer of buffers) handler!({ buffer, payloadStart: 0, payloadEnd: buffer.length } as Inbound);
      return node.events.splice(0);
    },
  });
}

function append(size: number): Message {
  const entries = [{ kind: "facts", index: 1, term: 1, payload: new Uint8Array(size) }] as const;
  return { ...header, kind: "append", sequence: 1, prevIndex: 0, prevTerm: 0, commit: 0, comparison: 0, entries };
}

Deno.test("a message is cut to the smaller payload limit of the two nodes, less a kibibyte", () => {
  const [a, b] = [onNats("a", "a", 16_384), onNats("b", "b")];
  assert.equal(a.send(append(10_000)).length, 1);
  a.take(b.send({ ...goodbye, from: "b", to: "a" }));
  const fitting = 7168 - (a.send(append(7000))[0]!.length - 7000);
  assert.deepEqual([a.send(append(fitting)).length, a.send(append(fitting + 1)).length], [1, 2]);
  assert.deepEqual([a.lanes, b.lanes], ["ddddd", "c"]);
});

Deno.test("the chunks of two messages are not joined, nor those across a reconnection", () => {
  const [a, b] = [onNats("a", "a"), onNats("b", "b")];
  const [first, second] = [a.send(append(10_000)), a.send(append(10_000))];
  assert.deepEqual(b.take([first[0]!, second[1]!]), []);
  assert.deepEqual([b.take([first[0]!]), b.transport.unfinishedBytes], [[], 6656]);
  b.reconnect();
  assert.deepEqual([b.take([first[1]!]), b.take(second)], [[], ["append"]]);
});

Deno.test("a node takes only what is meant for it, and nothing once it is closed", () => {
  const [a, b, restarted] = [onNats("a", "a"), onNats("b", "b"), onNats("b", "c")];
  assert.deepEqual(b.take([new Uint8Array(0), ...a.send({ ...goodbye, from: "b" })]), []);
  assert.deepEqual(b.take(a.send({ ...goodbye, to: "c" })), ['message for node "c"']);
  assert.deepEqual(restarted.take(a.send(reply)), ["append reply"]);
  a.take(b.send({ ...goodbye, from: "b", to: "a" }));
  const both = [...a.send(reply), ...a.send(goodbye)];
  assert.deepEqual(restarted.take(both), ["reply to an earlier start of this node", "goodbye"]);
  const link = { nodeId: "a", incarnation: "1", boot: "" };
  b.transport.receive(new Uint8Array(24), link);
  assert.match(b.events.splice(0).join(), /^checksum of a read frame/);
  b.transport.close();
  b.transport.receive(both[1]!, link);
  assert.deepEqual([b.events, b.send(goodbye), b.handlers.size], [[], [], 0]);
});

/** Node a, whose link to node b takes all frames. It records the way of each message and each push. */
function linked() {
  const state = { now: 0, takes: true, calls: [] as string[], batchEnds: [] as (() => void)[] };
  const record = (name: string) => () => state.calls.push(name) > 0;
  const busOf = (name: string) => ({
    ...{
      maxPayload: 8192,
      publish: record(name),
      push: record(`push ${name}`),
      onConnection() {},
      subscribe: () => ({ unsubscribe() {} }),
    },
    onBatchEnd: (listener: () => void) => state.batchEnds.push(listener),
  });
  const receiver = { nodeId: "b", incarnation: "2", boot: "b".repeat(16), offer: { reads: true, appends: true } };
  const transport = new Transport({
    ...{ clusterId: "test", nodeId: "a", boot: "a".repeat(16), control: busOf("control"), bulk: busOf("bulk") },
    ...{ silence: 100, clock: { now: () => state.now }, events: { message() {}, batchEnded: record("batch") } },
    directPath: {
      ...{ push: record("push link"), send: () => state.takes && record("link")() },
      processAt: (id: string) => id === "b" ? receiver : undefined,
    },
  } as never);
  const hear = (message: Message) =>
    transport.receive(onNats("b", "b").send({ ...message, from: "b", to: "a" })[0]!, receiver);
  return { state, transport, receiver, hear };
}

Deno.test("a link is used only while control messages arrive, and NATS takes what it refuses", () => {
  const { state, transport, hear } = linked();
  const wayAt = (now: number) => (state.now = now, transport.send(reply), state.calls.splice(0).join());
  hear(reply);
  assert.equal(wayAt(0), "bulk");
  hear(goodbye);
  state.takes = false;
  assert.equal(wayAt(0), "bulk");
  state.takes = true;
  assert.deepEqual([wayAt(100), wayAt(101)], ["link", "bulk"]);
});

Deno.test("a push flushes every path, and a batch ends on either connection", () => {
  const { state, transport } = linked();
  transport.push();
  for (const end of state.batchEnds) end();
  assert.deepEqual(state.calls, ["push link", "push control", "push bulk", "batch", "batch"]);
});
