/** Which node of a cluster executes client requests, in virtual time. */
import assert from "node:assert/strict";
import { MemoryBudget } from "../../protocol/memory_budget.ts";
import { MemoryNet } from "../../../tests/support/virtual/memory_bus.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import type { Inbound } from "../../ports/message_bus.ts";
import { CloseRequest } from "../../protocol/messages/client_messages.ts";
import { runAtOnce } from "../../protocol/steps.ts";
import { serverInfo } from "../../protocol/subjects/subjects.ts";
import { Machine } from "../../streaming/mod.ts";
import { RequestLedger } from "../publish/request_ledger.ts";
import { Failover } from "./failover.ts";

const SETTINGS = { heartbeatInterval: 1, heartbeatTimeout: 1, heartbeatFailCount: 1 };
const encoder = new TextEncoder();

function clientOf({ buffer, payloadStart, payloadEnd }: Inbound): string {
  return CloseRequest.decode(buffer, payloadStart, payloadEnd).clientId;
}

class Fixture {
  readonly clock = new VirtualClock();
  readonly net = new MemoryNet(this.clock);
  readonly client = this.net.connect("client");
  readonly machine = new Machine(SETTINGS);
  readonly buffers: Failover;
  readonly #told: string[] = [];

  constructor() {
    const note = (what: string) => (message: Inbound) => {
      this.#told.push(`${what} ${clientOf(message).trim()}`);
    };
    const replies = { ledger: new RequestLedger() };
    const publisher = {
      replies,
      handle: note("publish"),
      handleLate: note("late publish"),
      isKnown: (message: Inbound) => clientOf(message).startsWith("stored"),
      expectAgain() {},
      flush() {},
    };
    const handlers = { publisher, sessions: { close: note("close") }, subscriptions: {} } as never;
    const { clock, machine } = this;
    const bus = this.net.connect("node");
    this.buffers = new Failover({ bus, clock, handlers, machine, budget: new MemoryBudget() });
    this.buffers.listen(serverInfo("cid", "_STAN.discover", ""));
  }

  /** A publish and a close request of this client. */
  async ask(clientId: string): Promise<void> {
    const payload = CloseRequest.encode({ clientId });
    for (const subject of ["_STAN.pub.cid.foo", "_STAN.close.cid"]) {
      this.client.publishRequest(encoder.encode(subject), encoder.encode("r"), payload);
    }
    await this.clock.settle();
  }

  told(): string[] {
    return this.#told.splice(0);
  }
}

Deno.test("the leader executes requests at once, and a follower buffers them until it leads", async () => {
  const fixture = new Fixture();
  await fixture.ask("one");
  assert.deepEqual(fixture.told(), []);
  fixture.buffers.lead();
  assert.deepEqual(fixture.told(), ["late publish one", "close one"]);
  await fixture.ask("two");
  assert.deepEqual(fixture.told(), ["publish two", "close two"]);
  fixture.buffers.follow();
  await fixture.ask("three");
  assert.deepEqual(fixture.told(), []);
  fixture.buffers.lead();
  assert.deepEqual(fixture.told(), ["late publish three", "close three"]);
});

Deno.test("a follower that skips publishes still buffers other requests, and resumes buffering publishes later", async () => {
  const fixture = new Fixture();
  await fixture.ask("one");
  fixture.buffers.skipPublishes(true);
  await fixture.ask("two");
  fixture.buffers.skipPublishes(false);
  await fixture.ask("three");
  fixture.buffers.lead();
  assert.deepEqual(fixture.told(), ["late publish three", "close one", "close two", "close three"]);
});

Deno.test("requests that an installed snapshot may include are not replayed", async () => {
  const fixture = new Fixture();
  await fixture.ask("before");
  fixture.machine.apply({ kind: "create channel", channel: "foo" }, 1, 0);
  fixture.machine.state.channels.get("foo")!.lastTimestamp = fixture.clock.wall();
  fixture.buffers.replaced();
  await fixture.clock.advance(1_100);
  await fixture.ask("after");
  fixture.buffers.lead();
  assert.deepEqual(fixture.told(), ["late publish after", "close after"]);
});

Deno.test("preparing to lead drops only stored publishes, and keeps those that arrive meanwhile", async () => {
  const fixture = new Fixture();
  // Each of these fills a slab, and only whole slabs are dropped.
  const askLater = (name: string) => fixture.ask(name.padEnd(70_000));
  for (const name of ["stored", "one", "stored"]) await askLater(name);
  const steps = fixture.buffers.prepareToLead(fixture.clock.now());
  steps.next();
  await askLater("two");
  runAtOnce(steps);
  assert.deepEqual(fixture.told(), []);
  fixture.buffers.lead();
  assert.deepEqual(fixture.told().filter((each) => each.startsWith("late")), ["late publish one", "late publish two"]);
});

Deno.test("stopped buffers receive and hold nothing", async () => {
  const fixture = new Fixture();
  await fixture.ask("one");
  fixture.buffers.stop();
  await fixture.ask("two");
  fixture.buffers.lead();
  assert.deepEqual(fixture.told(), []);
});
