/** Replaying messages under sequences that the store already holds. */
import assert from "node:assert/strict";
import { MsgProto } from "../../../protocol/messages/client_messages.ts";
import type { PackedMessages } from "../../../protocol/operations/operations.ts";
import { type MessageLog, MessagesUnreadable } from "../../../ports/store.ts";
import { openMemoryStore } from "../../../store/mod.ts";
import { firstDifference } from "./stored_comparison.ts";
import { packStored } from "../stored_message.ts";
import { recorderOf } from "../../../../tests/support/machine/recorder.ts";

const UNLIMITED = { maxSubscriptions: 0, maxMessages: 0, maxBytes: 0, maxAge: 0n, maxInactivity: 0n };

function messagesOf(texts: readonly string[]): PackedMessages {
  return packStored(texts.map((text) => MsgProto.encode({ subject: "foo", data: new TextEncoder().encode(text) })));
}

class Store {
  readonly warnings: string[] = [];
  readonly recorder = recorderOf(openMemoryStore({ limits: { maxChannels: 0, global: UNLIMITED } }), this.warnings);

  static async with(texts: readonly string[], time = 100n): Promise<Store> {
    const store = new Store();
    await store.recorder.createChannel({ kind: "create channel", channel: "foo" });
    for (const [i, text] of texts.entries()) await store.apply([text], i + 1, time + BigInt(i));
    return store;
  }

  async apply(texts: readonly string[], first: number, time: bigint): Promise<void> {
    await this.recorder.append({ channel: "foo", messages: messagesOf(texts), first, time });
    await this.recorder.flushMessages();
  }

  get messages() {
    return this.recorder.channels.get("foo")!.messages;
  }

  get held(): string[] {
    const held: string[] = [];
    this.messages.read(1, this.messages.last, 1e9, (sequence, buffer, start, end) => {
      const { data, timestamp } = MsgProto.decode(buffer, start, end);
      held.push(`${sequence} ${new TextDecoder().decode(data)}@${timestamp}`);
      return true;
    });
    return held;
  }
}

Deno.test("replayed messages are left unchanged", async () => {
  const store = await Store.with(["a", "b", "c", "d"]);
  await store.apply(["b"], 2, 101n);
  await store.apply(["c"], 3, 102n);
  await store.apply(["d"], 4, 103n);
  await store.apply(["e"], 5, 104n);
  assert.deepEqual(store.held, ["1 a@100", "2 b@101", "3 c@102", "4 d@103", "5 e@104"]);
  assert.deepEqual(store.warnings, []);
});

for (
  const [what, texts, time] of [
    ["another text", ["b", "x", "d"], 500n],
    ["another length", ["b", "cc", "d"], 500n],
    ["no text", ["b", "", "d"], 500n],
  ] as const
) {
  Deno.test(`from the first difference on, ${what}, the committed messages replace the stored ones`, async () => {
    const store = new Store();
    await store.recorder.createChannel({ kind: "create channel", channel: "foo" });
    await store.apply(["a"], 1, 100n);
    await store.apply(["b", "c", "d", "e"], 2, time);
    await store.apply(texts, 2, time);
    assert.deepEqual(store.held, ["1 a@100", ...texts.map((text, i) => `${i + 2} ${text}@500`)]);
    assert.deepEqual(store.warnings, [
      'channel "foo": messages 3 to 5 in the store are not those that were committed: they are dropped',
    ]);
    await store.apply(["f"], 5, time);
    assert.equal(store.held.at(-1), "5 f@500");
  });
}

Deno.test("a message that was deleted since does not count as different", async () => {
  const store = await Store.with(["a", "b", "c"]);
  store.recorder.erase("foo", 2);
  await store.recorder.policy.flush();
  await store.apply(["b"], 2, 101n);
  await store.apply(["c"], 3, 102n);
  assert.deepEqual(store.held, ["1 a@100", "2 @101", "3 c@102"]);
  assert.deepEqual(store.warnings, []);
});

Deno.test("the same text at another time is another message", async () => {
  const store = await Store.with(["a", "b"]);
  await store.apply(["b"], 2, 900n);
  assert.deepEqual(store.held, ["1 a@100", "2 b@900"]);
});

Deno.test("the rest of a partly stored batch is stored", async () => {
  const store = await Store.with(["a"]);
  await store.apply(["b", "c"], 2, 300n);
  await store.apply(["b", "c", "d"], 2, 300n);
  assert.deepEqual(store.held, ["1 a@100", "2 b@300", "3 c@300", "4 d@300"]);
  assert.deepEqual(store.warnings, []);
});

Deno.test("evicted messages are not stored again", async () => {
  const store = await Store.with(["a", "b", "c", "d"]);
  store.recorder.evictBefore("foo", 3);
  await store.apply(["a"], 1, 100n);
  await store.apply(["b"], 2, 101n);
  assert.deepEqual(store.held, ["3 c@102", "4 d@103"]);
  store.recorder.evictBefore("foo", 5);
  await store.apply(["d"], 4, 103n);
  assert.deepEqual([store.held, store.messages.first, store.messages.last], [[], 5, 4]);
  assert.deepEqual(store.warnings, []);
});

for (const before of [4, 5]) {
  Deno.test(`a newer message differs from those that were evicted before ${before}`, async () => {
    const store = await Store.with(["a", "b", "c", "d"]);
    store.recorder.evictBefore("foo", before);
    await store.apply(["B"], 2, 104n);
    assert.deepEqual(store.held, ["2 B@104"]);
    await store.apply(["C"], 3, 105n);
    assert.deepEqual(store.held, ["2 B@104", "3 C@105"]);
  });
}

Deno.test("a gap filler does not match a committed message", async () => {
  const store = await Store.with(["a"]);
  await store.apply(["d"], 4, 400n);
  await store.apply(["b"], 2, 200n);
  await store.apply(["c"], 3, 300n);
  await store.apply(["d"], 4, 400n);
  assert.deepEqual(store.held, ["1 a@100", "2 b@200", "3 c@300", "4 d@400"]);
});

Deno.test("an asynchronous store is compared too", async () => {
  const store = await Store.with(["one", "two", "three"]);
  const { messages } = store;
  const { read } = messages;
  messages.read = async (...range) => await read.apply(messages, range);
  await store.apply(["one"], 1, 100n);
  assert.equal(messages.last, 3);
  await store.apply(["another"], 2, 101n);
  messages.read = read;
  assert.deepEqual(store.held, ["1 one@100", "2 another@101"]);
});

for (
  const [what, takes, text, difference] of [
    ["a disk that takes a message and does not give it back", true, "a", 1],
    ["a corrupt message whose place cannot be written to", false, "a", 1],
    ["one that was committed as empty, because it could not be read", false, "", undefined],
  ] as const
) {
  Deno.test(`${what}: that is asked once`, () => {
    let writes = 0;
    const messages = {
      ...{ first: 1, last: 1, count: 1, lastTimestamp: 100n },
      read: () => {
        throw new MessagesUnreadable(1, 1, "damaged");
      },
      mend: () => ++writes > 0 && takes,
    } as unknown as MessageLog;
    assert.equal(
      firstDifference(messages, { channel: "foo", messages: messagesOf([text]), first: 1, time: 100n }),
      difference,
    );
    assert.equal(writes, 1);
  });
}
