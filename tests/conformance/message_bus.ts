/** The conformance suite of the MessageBus port. */
import assert from "node:assert/strict";
import type { Inbound, MessageBus } from "../../src/ports/message_bus.ts";

/** One NATS server that any number of buses connect to. */
export interface BusFixture {
  open(): Promise<MessageBus>;
  /** Closes everything that is still open, including the buses. */
  close(): Promise<void>;
  /** Advances the clock by `millis`, for implementations that run on virtual time. */
  pass?(millis: number): void | Promise<void>;
}

interface Seen {
  subject: string;
  reply: string;
  payload: string;
  noResponders: boolean;
}

interface Pair {
  /** Two buses on the same server. */
  a: MessageBus;
  b: MessageBus;
  fixture: BusFixture;
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();

function bytes(text: string): Uint8Array {
  return encoder.encode(text);
}

function copyOf(message: Inbound): Seen {
  const cut = (from: number, to: number) => decoder.decode(message.buffer.slice(from, to));
  return {
    subject: cut(message.subjectStart, message.subjectEnd),
    reply: cut(message.replyStart, message.replyEnd),
    payload: cut(message.payloadStart, message.payloadEnd),
    noResponders: message.noResponders,
  };
}

/** Subscribes and records the messages that arrive. */
function listen(bus: MessageBus, subject: string): { seen: Seen[]; payloads(): string[]; unsubscribe(): void } {
  const seen: Seen[] = [];
  const subscription = bus.subscribe(subject, (message) => void seen.push(copyOf(message)));
  return { seen, payloads: () => seen.map((one) => one.payload), unsubscribe: () => subscription.unsubscribe() };
}

/** Resolves once everything that `from` published has been delivered at `to`. */
async function settle(from: MessageBus, to: MessageBus): Promise<void> {
  await from.flush();
  await to.flush();
}

type Case = (pair: Pair) => Promise<void>;

const delivery: Record<string, Case> = {
  async "delivers subject, reply and payload, and no reply where none was given"({ a, b }) {
    const got = listen(b, "foo.bar");
    await b.flush();
    assert.equal(a.publish(bytes("foo.bar"), bytes("hello")), true);
    assert.equal(a.publishRequest(bytes("foo.bar"), bytes("back.here"), bytes("")), true);
    await settle(a, b);
    assert.deepEqual(got.seen, [
      { subject: "foo.bar", reply: "", payload: "hello", noResponders: false },
      { subject: "foo.bar", reply: "back.here", payload: "", noResponders: false },
    ]);
  },
  async "delivers to a bus its own messages, and to every subscription that matches"({ a }) {
    const first = listen(a, "x");
    const second = listen(a, "x");
    a.publish(bytes("x"), bytes("1"));
    await a.flush();
    assert.deepEqual([first.payloads(), second.payloads()], [["1"], ["1"]]);
  },
  async "keeps the order of one publisher towards one subscriber, over several subjects"({ a, b }) {
    const got = listen(b, "order.>");
    await b.flush();
    const wanted: string[] = [];
    for (let i = 0; i < 5000; i++) {
      wanted.push(String(i));
      const subject = bytes(`order.${i % 7}`);
      const body = bytes(String(i));
      assert.equal(i % 2 === 0 ? a.publish(subject, body) : a.publishRequest(subject, bytes("r"), body), true);
    }
    await settle(a, b);
    assert.deepEqual(got.payloads(), wanted);
  },
  async "matches wildcards token by token"({ a, b }) {
    const one = listen(b, "w.*.c");
    const rest = listen(b, "w.>");
    const literal = listen(b, "w.b*");
    await b.flush();
    for (const subject of ["w", "w.b", "w.b.c", "w.b.c.d", "w.b*", "v.b.c"]) a.publish(bytes(subject), bytes(subject));
    await settle(a, b);
    assert.deepEqual(one.payloads(), ["w.b.c"]);
    assert.deepEqual(rest.payloads(), ["w.b", "w.b.c", "w.b.c.d", "w.b*"]);
    assert.deepEqual(literal.payloads(), ["w.b*"]);
  },
  async "carries any byte, and payloads up to maxPayload"({ a, b }) {
    const sizes: number[] = [];
    let last = new Uint8Array(0);
    b.subscribe("big", (message) => {
      sizes.push(message.payloadEnd - message.payloadStart);
      last = message.buffer.slice(message.payloadStart, message.payloadEnd);
    });
    await b.flush();
    const largest = new Uint8Array(a.maxPayload);
    for (let i = 0; i < largest.length; i++) largest[i] = i * 7 + (i >> 8);
    assert.equal(a.publish(bytes("big"), largest), true);
    assert.equal(a.publish(bytes("big"), largest, 5, 70_005), true);
    assert.equal(a.publish(bytes("big"), largest, 300, 300), true);
    assert.equal(a.publish(bytes("big"), largest), true);
    await settle(a, b);
    assert.deepEqual(sizes, [largest.length, 70_000, 0, largest.length]);
    assert.equal(Buffer.from(last).equals(Buffer.from(largest)), true);
  },
  async "copies payload, subject and reply before publish returns"({ a, b }) {
    const got = listen(b, "copy.*");
    await b.flush();
    const subject = bytes("copy.a");
    const reply = bytes("reply.a");
    const payload = bytes("first");
    a.publishRequest(subject, reply, payload);
    subject.fill(0x7a);
    reply.fill(0x7a);
    payload.fill(0x7a);
    await settle(a, b);
    assert.deepEqual(got.seen, [{ subject: "copy.a", reply: "reply.a", payload: "first", noResponders: false }]);
  },
};

const refusals: Record<string, Case> = {
  async "refuses to publish to nothing, white space and wildcards, and sends nothing"({ a, b }) {
    const got = listen(b, ">");
    await b.flush();
    for (const subject of ["", " ", "a b", "a\r\nPUB b 0", "a\t", "*", "a.*", "a.*.b", ">", "a.>"]) {
      assert.equal(a.publish(bytes(subject), bytes("x")), false, JSON.stringify(subject));
      assert.equal(a.publishRequest(bytes(subject), bytes("r"), bytes("x")), false, JSON.stringify(subject));
    }
    for (const reply of ["", "a b", "r.*"]) {
      assert.equal(a.publishRequest(bytes("ok"), bytes(reply), bytes("x")), false, JSON.stringify(reply));
    }
    assert.equal(a.publish(bytes("after"), bytes("y")), true);
    await settle(a, b);
    assert.deepEqual(got.seen.filter((one) => !one.subject.startsWith("_")), [
      { subject: "after", reply: "", payload: "y", noResponders: false },
    ]);
  },
  async "refuses payloads above maxPayload, and stays usable"({ a, b }) {
    const got = listen(b, "large");
    await b.flush();
    const larger = new Uint8Array(a.maxPayload + 1);
    assert.equal(a.publish(bytes("large"), larger), false);
    assert.equal(a.publishRequest(bytes("large"), bytes("r"), larger), false);
    assert.equal(a.publish(bytes("large"), larger, 1), true);
    await settle(a, b);
    assert.equal(got.seen.length, 1);
    assert.equal(a.connected, true);
  },
  async "refuses everything after close, and delivers nothing more"({ a, b }) {
    const got = listen(b, "closed");
    await b.flush();
    a.publish(bytes("closed"), bytes("before"));
    await settle(a, b);
    await b.close();
    await b.close();
    assert.equal(b.connected, false);
    assert.equal(b.publish(bytes("closed"), bytes("x")), false);
    assert.deepEqual(await b.request("closed", bytes("x"), 50), { kind: "disconnected" });
    await assert.rejects(b.flush());
    a.publish(bytes("closed"), bytes("after"));
    await a.flush();
    assert.deepEqual(got.payloads(), ["before"]);
  },
  async "sends what was published before close"({ a, b }) {
    const got = listen(b, "last");
    await b.flush();
    a.publish(bytes("last"), bytes("words"));
    await a.close();
    while (got.seen.length === 0) await b.flush();
    assert.deepEqual(got.payloads(), ["words"]);
  },
};

const subscriptions: Record<string, Case> = {
  async "stops delivery at once when unsubscribed, also within a run of messages"({ a, b }) {
    let count = 0;
    const subscription = b.subscribe("stop", () => {
      if (++count === 3) subscription.unsubscribe();
    });
    const other = listen(b, "stop");
    await b.flush();
    for (let i = 0; i < 10; i++) a.publish(bytes("stop"), bytes(String(i)));
    await settle(a, b);
    subscription.unsubscribe();
    assert.deepEqual([count, other.seen.length], [3, 10]);
  },
  async "lets a handler subscribe, publish and unsubscribe"({ a, b }) {
    const echoed = listen(a, "echo");
    const subscription = b.subscribe("start", (message) => {
      const payload = message.buffer.slice(message.payloadStart, message.payloadEnd);
      subscription.unsubscribe();
      b.subscribe("next", () => b.publish(bytes("echo"), payload));
    });
    await settle(a, b);
    a.publish(bytes("start"), bytes("ping"));
    await settle(a, b);
    // The handler subscribed after the flush began, so a second flush is needed to confirm the subscription.
    await b.flush();
    a.publish(bytes("next"), bytes(""));
    await settle(a, b);
    await settle(b, a);
    assert.deepEqual(echoed.payloads(), ["ping"]);
  },
  async "has subscriptions in place once flush resolves"({ a, b }) {
    for (let i = 0; i < 20; i++) {
      const got = listen(b, `place.${i}`);
      await b.flush();
      a.publish(bytes(`place.${i}`), bytes("x"));
      await settle(a, b);
      assert.equal(got.seen.length, 1);
      got.unsubscribe();
    }
  },
  async "ends each run of messages with one call of the batch listener"({ a, b }) {
    const events: string[] = [];
    b.onBatchEnd(() => events.push("end"));
    b.subscribe("batch", (message) => events.push(copyOf(message).payload));
    await b.flush();
    for (let i = 0; i < 100; i++) a.publish(bytes("batch"), bytes(String(i)));
    await settle(a, b);
    await new Promise((resolve) => setTimeout(resolve, 0));
    assert.equal(events.filter((event) => event !== "end").length, 100);
    assert.equal(events.at(-1), "end");
    assert.ok(
      events.every((event, i) => event !== "end" || events[i - 1] !== "end"),
      "a batch without messages was ended",
    );
    assert.ok(events.filter((event) => event === "end").length <= 50, "messages sent together came one by one");
  },
};

const requests: Record<string, Case> = {
  async "returns the first reply to a request, in a buffer that the caller owns"({ a, b }) {
    b.subscribe("service", (message) => {
      const reply = message.buffer.slice(message.replyStart, message.replyEnd);
      const payload = message.buffer.slice(message.payloadStart, message.payloadEnd);
      b.publish(reply, bytes(`${decoder.decode(payload)}!`));
      b.publish(reply, bytes("late"));
    });
    await b.flush();
    const responses = await Promise.all(["x", "y", "z"].map((text) => a.request("service", bytes(text), 5000)));
    const texts = responses.map((response) =>
      response.kind === "reply" ? decoder.decode(response.payload) : response.kind
    );
    assert.deepEqual(texts, ["x!", "y!", "z!"]);
  },
  async "tells at once that nobody listens"({ a }) {
    assert.deepEqual(await a.request("nobody.here", bytes("x"), 60_000), { kind: "no responders" });
  },
  async "gives a handler the no-responders status of its own publishRequest"({ a }) {
    const got = listen(a, "my.inbox");
    a.publishRequest(bytes("nobody.here"), bytes("my.inbox"), bytes("x"));
    await a.flush();
    await a.flush();
    assert.deepEqual(got.seen, [{ subject: "my.inbox", reply: "", payload: "", noResponders: true }]);
  },
  async "returns `timeout` when a subscriber does not reply"({ a, b, fixture }) {
    let asked = 0;
    b.subscribe("silent", () => asked++);
    await b.flush();
    const response = a.request("silent", bytes("x"), 40);
    await settle(a, b);
    await fixture.pass?.(41);
    assert.deepEqual(await response, { kind: "timeout" });
    assert.equal(asked, 1);
  },
};

const state: Record<string, Case> = {
  "hands out everything in order, also what came while nobody waited": async ({ a, b }) => {
    const heard = listen(b, "calm.>");
    await settle(b, a);
    b.relax?.(true);
    for (const text of ["1", "2", "3"]) a.publish(bytes("calm.x"), bytes(text));
    await settle(a, b);
    b.relax?.(false);
    a.publish(bytes("calm.y"), bytes("4"));
    await settle(a, b);
    assert.deepEqual(heard.payloads(), ["1", "2", "3", "4"]);
  },

  async "says that it is connected, where, and how large a payload may be"({ a }) {
    assert.equal(a.connected, true);
    assert.match(a.url, /^\w+:\/\/[^@\s]+$/);
    assert.ok(Number.isInteger(a.maxPayload) && a.maxPayload >= 1024);
  },
};

/** Registers the suite for the buses of one kind. `skip` gives the reason for each case that does not apply. */
export function messageBusConformance(
  name: string,
  makeFixture: () => Promise<BusFixture>,
  options: { skip?: Record<string, string>; ignore?: boolean } = {},
): void {
  const cases = { ...delivery, ...refusals, ...subscriptions, ...requests, ...state };
  for (const unknown of Object.keys(options.skip ?? {}).filter((title) => !(title in cases))) {
    throw new Error(`no case of the message bus suite is called "${unknown}"`);
  }
  for (const [title, run] of Object.entries(cases)) {
    const ignore = options.ignore === true || options.skip?.[title] !== undefined;
    Deno.test({
      name: `${name} bus ${title}`,
      ignore,
      fn: async () => {
        const fixture = await makeFixture();
        try {
          const [a, b] = [await fixture.open(), await fixture.open()];
          await run({ a, b, fixture });
          await Promise.all([a.close(), b.close()]);
        } finally {
          await fixture.close();
        }
      },
    });
  }
}
