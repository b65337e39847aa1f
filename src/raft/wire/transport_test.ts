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
