/** Publish requests from their arrival to their acknowledgement, in virtual time. */
import assert from "node:assert/strict";
import { ampleMemory } from "../../../tests/support/virtual/ample_memory.ts";
import { MemoryNet } from "../../../tests/support/virtual/memory_bus.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { NotCommitted } from "../../ports/journal.ts";
import { LimitedLog } from "../../ports/limited_log.ts";
import { silentLog } from "../../ports/log.ts";
import { MemoryBudget } from "../../protocol/memory_budget.ts";
import { fixedBuffer } from "../../protocol/memory_buffers.ts";
import { PubAck, PubMsg } from "../../protocol/messages/client_messages.ts";
import { DEFAULT_LIMITS } from "../../protocol/limits.ts";
import type { Operation } from "../../protocol/operations/operations.ts";
import type { Outcome } from "../../protocol/operations/outcomes.ts";
import { runAtOnce } from "../../protocol/steps.ts";
import { serverInfo } from "../../protocol/subjects/subjects.ts";
import type { Awaitable } from "../../protocol/units.ts";
import { Machine } from "../../streaming/mod.ts";
import { RecentPublishes } from "../failover/recent_publishes.ts";
import { Publisher } from "./publisher.ts";

const SETTINGS = { heartbeatInterval: 1_000, heartbeatTimeout: 1_000, heartbeatFailCount: 1 };
const encoder = new TextEncoder();

/** A publisher that commits directly to a machine. */
class Fixture {
  readonly clock = new VirtualClock();
  readonly net = new MemoryNet(this.clock);
  readonly client = this.net.connect("client");
  readonly machine = new Machine(SETTINGS);
  readonly recent = new RecentPublishes(10_000);
  readonly publisher: Publisher;
  /** Overrides for the results of the next commits. */
  failure: NotCommitted | undefined;
  /** What commits wait for. */
  agreement: Promise<void> | undefined;
  commits = 0;
  #index = 0;

  /** Promises that publishers wait for. */
  readonly heldBack: Promise<void>[] = [];

  constructor(clustered = false, limit = 2 ** 28) {
    const budget = new MemoryBudget();
    Object.assign(budget.buffers, { publishes: fixedBuffer(limit) });
    const bus = Object.assign(this.net.connect("server"), {
      holdBack: (ready: Promise<void>) => void this.heldBack.push(ready),
    });
    const { machine, clock } = this;
    const journal = { commitsAtOnce: 1, mayServe: true, commit: (operations: Operation[]) => this.#commit(operations) };
    const parts = {
      machine,
      recorder: { refusalOfChannel: (channel: string) => channel === "server.dat" ? "cannot be stored" : undefined },
      journal,
      bus,
      clock,
      log: silentLog,
      refusals: new LimitedLog(silentLog, clock, ""),
      info: () => serverInfo("cid", "", ""),
      batchMessages: 10,
      earlyRequests: undefined,
      clustered,
      memory: ampleMemory(budget),
    };
    const publisher = this.publisher = new Publisher(parts as never);
    bus.subscribe("_STAN.pub.cid.>", (message) => publisher.handle(message));
    bus.onBatchEnd(() => publisher.batchEnded());
    this.connect("me", "conn-me");
  }

  disconnect(clientId: string): void {
    this.#commit([{ kind: "disconnect", clientId }]);
    this.publisher.clientsChanged();
  }

  connect(clientId: string, connId: string, replace = false): void {
    const more = { heartbeatInbox: "hb", protocol: 1, pingInterval: 5, pingMaxOut: 3, replace };
    this.#commit([{ kind: "connect", clientId, connId: encoder.encode(connId), ...more }]);
  }

  #commit(operations: readonly Operation[]): Awaitable<Outcome[]> {
    if (this.failure !== undefined) throw this.failure;
    this.commits++;
    if (this.agreement !== undefined) return this.agreement.then(() => this.#apply(operations));
    return this.#apply(operations);
  }

  #apply(operations: readonly Operation[]): Outcome[] {
    for (const each of operations) if (each.kind === "publish") this.recent.add(each.messages, this.clock.now());
    return operations.map((operation) => this.machine.apply(operation, ++this.#index, this.clock.now()));
  }

  /** The reply's error, empty for an ack; or why there was no reply. */
  async publish(subject: string, fields: Partial<PubMsg> = {}): Promise<string> {
    const message = PubMsg.encode({ clientId: "me", guid: "g", subject, ...fields });
    const replied = this.client.request("_STAN.pub.cid.x", message, 1_000);
    await this.clock.advance(1_000);
    const response = await replied;
    if (response.kind !== "reply") return response.kind;
    const { guid, error } = PubAck.decode(response.payload);
    assert.equal(guid, fields.guid ?? "g");
    return error;
  }
}

Deno.test("a message is acknowledged once its channel has it", async () => {
  const fixture = new Fixture();
  assert.equal(await fixture.publish("foo"), "");
  assert.equal(await fixture.publish("foo", { guid: "other" }), "");
  assert.equal(fixture.machine.state.channels.get("foo")?.last, 2);
});

Deno.test("a channel that the store cannot hold is refused before it is committed", async () => {
  const fixture = new Fixture(true);
  assert.equal(await fixture.publish("server.dat"), "cannot be stored");
  assert.equal(await fixture.publish("foo"), "");
  assert.deepEqual([...fixture.machine.state.channels.keys()], ["foo"]);
});

Deno.test("a connection id alone identifies the publisher; without one the client ID does", async () => {
  const fixture = new Fixture();
  const connId = (text: string) => ({ connId: encoder.encode(text) });
  assert.equal(await fixture.publish("foo", { clientId: "somebody", ...connId("conn-me") }), "");
  assert.equal(await fixture.publish("foo", connId("other")), "stan: invalid publish request");
  assert.equal(await fixture.publish("foo", { clientId: "me" }), "");
  assert.equal(await fixture.publish("foo", { clientId: "you" }), "stan: invalid publish request");
});

Deno.test("malformed requests, requests without a guid and invalid channel names are refused", async () => {
  const fixture = new Fixture();
  for (const name of ["", "foo.*", "foo*", ".foo", "foo.", "a..b", "a/b", ">", "foo.>"]) {
    assert.equal(await fixture.publish(name), "stan: invalid publish request", name);
  }
  assert.equal(await fixture.publish("foo", { guid: "" }), "stan: invalid publish request");
  assert.equal(fixture.machine.state.channels.size, 0);
  for (const name of ["foo bar", "a\tb", "a\0b", "a\\b", "é.ü", "_STAN.x", "-"]) {
    assert.equal(await fixture.publish(name), "", name);
  }
});

Deno.test("a refused channel creation is reported to its publishers and leaves no channel", async () => {
  const fixture = new Fixture();
  fixture.machine.apply({ kind: "set limits", ...DEFAULT_LIMITS, maxChannels: 1 }, 100, 0);
  assert.equal(await fixture.publish("Foo"), "");
  assert.equal(
    await fixture.publish("foo"),
    'rejecting channel "foo" because channel "Foo" alreay exists (different cases not allowed)',
  );
  assert.equal(await fixture.publish("bar"), "too many channels");
  assert.deepEqual([...fixture.machine.state.channels.keys()], ["Foo"]);
});

Deno.test("a failed commit refuses the publisher unless the message may still be stored", async () => {
  for (
    const [clustered, code, response] of [
      [false, "store", "sorry"],
      [false, "unknown", "timeout"],
      [true, "store", "sorry"],
      [true, "unknown", "timeout"],
      [true, "not-leader", "timeout"],
    ] as const
  ) {
    const fixture = new Fixture(clustered);
    fixture.failure = new NotCommitted(code, "sorry");
    assert.equal(await fixture.publish("foo"), response);
  }
});

Deno.test("refused publishes are counted by reason, and the store's error is remembered for a while", async () => {
  const fixture = new Fixture();
  const { refused } = fixture.publisher;
  fixture.machine.apply({ kind: "set limits", ...DEFAULT_LIMITS, maxChannels: 1 }, 100, 0);
  await fixture.publish("foo");
  await fixture.publish("bar");
  await fixture.publish("foo.*");
  await fixture.publish("foo", { data: new Uint8Array(1_048_550) });
  fixture.failure = new NotCommitted("busy", "later");
  await fixture.publish("foo");
  assert.equal(refused.storeFailure(fixture.clock.now()), undefined);
  fixture.failure = new NotCommitted("store", "no budget");
  await fixture.publish("foo");
  assert.deepEqual(refused.counts, { store: 1, limit: 1, too_large: 1, invalid: 1, busy: 1 });
  assert.equal(refused.storeFailure(fixture.clock.now()), "no budget");
  await fixture.clock.advance(30_000);
  assert.equal(refused.storeFailure(fixture.clock.now()), undefined);
});

Deno.test("after a change of leader a message that is stored is acknowledged though its client has closed", async () => {
  const fixture = new Fixture(true);
  const connId = encoder.encode("conn-me");
  assert.equal(await fixture.publish("foo", { connId }), "");
  fixture.disconnect("me");
  fixture.publisher.expectAgain(runAtOnce(fixture.recent.known(fixture.clock.now())));
  assert.equal(await fixture.publish("foo", { connId }), "");
  assert.equal(await fixture.publish("foo", { connId, guid: "new" }), "stan: invalid publish request");
  assert.equal(fixture.machine.state.channels.get("foo")?.last, 1);
});

Deno.test("the publishes known from a leader change expire even without traffic", async () => {
  const fixture = new Fixture(true);
  const connId = encoder.encode("conn-me");
  await fixture.publish("foo", { connId });
  fixture.disconnect("me");
  const known = runAtOnce(fixture.recent.known(fixture.clock.now()));
  fixture.publisher.expectAgain(known);
  await fixture.clock.advance(known.until - fixture.clock.now());
  fixture.publisher.maintain();
  assert.equal(await fixture.publish("foo", { connId }), "");
  fixture.publisher.maintain();
  assert.equal(await fixture.publish("foo", { connId }), "stan: invalid publish request");
});

Deno.test("the bytes in flight are limited, and publishers get backpressure while many wait", async () => {
  const fixture = new Fixture(false, 16 * 2 ** 20);
  await fixture.publish("foo");
  fixture.commits = 0;
  const committed = Promise.withResolvers<void>();
  fixture.agreement = committed.promise;
  const responses: Promise<unknown>[] = [];
  for (let i = 0; i < 60; i++) {
    const message = PubMsg.encode({ clientId: "me", guid: `${i}`, subject: "foo", data: new Uint8Array(120_000) });
    responses.push(fixture.client.request("_STAN.pub.cid.foo", message, 60_000));
  }
  await fixture.clock.advance(0);
  // Five messages fill a batch, and two batches the megabyte that may be in flight.
  assert.equal(fixture.commits, 2);
  assert.ok(fixture.heldBack.length > 0);
  committed.resolve();
  await fixture.clock.advance(1_000);
  await Promise.all([...fixture.heldBack, ...responses]);
  assert.equal(fixture.publisher.refused.counts.busy, 0);
  assert.deepEqual([fixture.commits, fixture.machine.state.channels.get("foo")?.last], [12, 61]);
});

Deno.test("publishers get backpressure while replies are slow", async () => {
  const fixture = new Fixture(false, 200_000);
  await fixture.publish("foo");
  const committed = Promise.withResolvers<void>();
  fixture.agreement = committed.promise;
  const responses: Promise<unknown>[] = [];
  for (const [wait, heldBack] of [[0, 0], [50, 0], [1, 0], [0, 1]] as const) {
    await fixture.clock.advance(wait);
    const message = PubMsg.encode({ clientId: "me", guid: "g", subject: "foo" });
    responses.push(fixture.client.request("_STAN.pub.cid.foo", message, 60_000));
    await fixture.clock.advance(0);
    assert.equal(fixture.heldBack.length, heldBack, `${wait}`);
  }
  committed.resolve();
  await fixture.clock.advance(10);
  await Promise.all([...fixture.heldBack, ...responses]);
  await fixture.publish("foo");
  assert.equal(fixture.heldBack.length, 1);
});

Deno.test("publishes above the memory limit are refused until there is space again", async () => {
  const fixture = new Fixture(false, 100);
  const committed = Promise.withResolvers<void>();
  fixture.agreement = committed.promise;
  const first = fixture.publish("foo", { data: new Uint8Array(100) });
  await fixture.clock.advance(0);
  assert.equal(await fixture.publish("foo"), "stan: too many publishes are waiting");
  committed.resolve();
  await first;
  assert.equal(await fixture.publish("foo"), "");
});
