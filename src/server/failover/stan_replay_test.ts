/** Requests that are buffered until this node leads, in virtual time. */
import assert from "node:assert/strict";
import { MemoryNet } from "../../../tests/support/virtual/memory_bus.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import type { Inbound } from "../../ports/message_bus.ts";
import { CloseRequest, ConnectRequest } from "../../protocol/messages/client_messages.ts";
import { serverInfo } from "../../protocol/subjects/subjects.ts";
import { RequestLedger } from "../publish/request_ledger.ts";
import { clientRequests } from "../stan/router.ts";
import { StanReplay } from "./stan_replay.ts";
import { operationKey } from "../../protocol/operations/request_keys.ts";
import type { Operation } from "../../protocol/operations/operations.ts";

const encoder = new TextEncoder();

class Fixture {
  readonly clock = new VirtualClock();
  readonly client = new MemoryNet(this.clock);
  readonly bus = this.client.connect("client");
  readonly ledger = new RequestLedger();
  readonly told: string[] = [];
  readonly connections = new Map<string, object>();
  readonly buffer: StanReplay;

  constructor() {
    const note = (what: string) => ({ buffer, payloadStart, payloadEnd }: Inbound) => {
      const { clientId } = CloseRequest.decode(buffer, payloadStart, payloadEnd);
      this.told.push(`${what} ${clientId}`);
    };
    const sessions = {
      connect: note("connect"),
      connectedBefore: note("connected before"),
      close: note("close"),
      closedBefore: note("closed before"),
    };
    const subscriptions = {
      subscribe: note("subscribe"),
      unsubscribe: note("unsubscribe"),
      endedBefore: note("ended before"),
    };
    const handlers = { sessions, subscriptions } as never;
    const node = this.client.connect("node");
    const connectionOf = (clientId: string) => this.connections.get(clientId);
    this.buffer = new StanReplay({
      clock: this.clock,
      ledger: this.ledger,
      connectionOf,
    });
    for (const request of clientRequests(handlers, serverInfo("cid", "_STAN.discover", ""))) {
      node.subscribe(request.subject, (message) => this.buffer.keep(request, message));
    }
  }

  async ask(subject: string, clientId: string, reply = "r", more = 0): Promise<void> {
    const payload = ConnectRequest.encode({ clientId, heartbeatInbox: "h".repeat(more) });
    const to = encoder.encode(`_STAN.${subject}.cid`);
    if (reply === "") this.bus.publish(to, payload);
    else this.bus.publishRequest(to, encoder.encode(reply), payload);
    await this.clock.settle();
  }

  executed(operation: Operation): void {
    this.ledger.executed(operationKey(operation)!, this.clock.now());
  }

  /** Releases the buffer and returns the resulting calls. */
  release(): string[] {
    this.told.length = 0;
    this.buffer.release();
    return this.told;
  }
}

Deno.test("buffered requests are executed once and in order", async () => {
  const fixture = new Fixture();
  await fixture.ask("discover", "a");
  await fixture.ask("close", "b");
  assert.deepEqual(fixture.told, []);
  assert.deepEqual(fixture.release(), ["connect a", "close b"]);
  assert.deepEqual(fixture.release(), []);
});

Deno.test("expired requests and requests without a reply subject are not executed", async () => {
  const fixture = new Fixture();
  await fixture.ask("discover", "old");
  await fixture.ask("discover", "silent", "");
  await fixture.clock.advance(1_501);
  await fixture.ask("discover", "young");
  assert.deepEqual(fixture.release(), ["connect young"]);
});

Deno.test("an executed request only gets its reply again, and a second identical one is executed", async () => {
  const fixture = new Fixture();
  await fixture.ask("close", "a");
  await fixture.ask("close", "a");
  fixture.executed({ kind: "disconnect", clientId: "a" });
  assert.deepEqual(fixture.release(), ["closed before a", "close a"]);
});

Deno.test("a request from before its client reconnected is not executed", async () => {
  const fixture = new Fixture();
  const connId = new Uint8Array(0);
  await fixture.ask("close", "a");
  await fixture.ask("close", "b");
  await fixture.ask("discover", "a");
  await fixture.ask("sub", "a");
  await fixture.ask("close", "b");
  fixture.executed({
    ...{ kind: "connect", clientId: "a", heartbeatInbox: "", connId, protocol: 1 },
    ...{ pingInterval: 5, pingMaxOut: 3, replace: true },
  });
  assert.deepEqual(fixture.release(), ["close b", "connected before a", "subscribe a", "close b"]);
});

Deno.test("a close that was executed without a reply gets one", async () => {
  const fixture = new Fixture();
  fixture.connections.set("a", {});
  await fixture.ask("close", "a");
  fixture.executed({ kind: "disconnect", clientId: "a" });
  fixture.connections.delete("a");
  assert.deepEqual(fixture.release(), ["closed before a"]);
});

Deno.test("a request from a replaced connection is not executed, even if the new connect was not received", async () => {
  const fixture = new Fixture();
  for (const client of ["a", "b"]) fixture.connections.set(client, {});
  for (const client of ["a", "b", "c"]) await fixture.ask("close", client);
  fixture.connections.set("a", {});
  // Connected before, but not here yet.
  fixture.connections.set("c", {});
  assert.deepEqual(fixture.release(), ["close b", "close c"]);
});

Deno.test("a request that precedes an executed request of the same client stays refused", async () => {
  const fixture = new Fixture();
  await fixture.ask("sub", "a");
  await fixture.ask("sub", "b");
  await fixture.ask("unsub", "a");
  await fixture.ask("close", "a");
  fixture.executed(
    { kind: "unsubscribe", clientId: "a", channel: "", inbox: "", remove: false },
  );
  assert.deepEqual(fixture.release(), ["subscribe b", "ended before a", "close a"]);
});

Deno.test("a repeated connect request is executed once", async () => {
  const fixture = new Fixture();
  const connId = new Uint8Array(0);
  for (let i = 0; i < 3; i++) await fixture.ask("discover", "a");
  for (let i = 0; i < 2; i++) await fixture.ask("discover", "b");
  fixture.executed({
    ...{ kind: "connect", clientId: "b", heartbeatInbox: "", connId, protocol: 1 },
    ...{ pingInterval: 5, pingMaxOut: 3, replace: false },
  });
  assert.deepEqual(fixture.release(), ["connect a", "connected before b", "connected before b"]);
});

Deno.test("requests that a snapshot may include are not executed", async () => {
  const fixture = new Fixture();
  await fixture.ask("close", "before");
  fixture.ledger.missedExecutions(fixture.clock.now());
  await fixture.clock.advance(500);
  await fixture.ask("close", "perhaps");
  await fixture.clock.advance(600);
  await fixture.ask("close", "after");
  assert.deepEqual(fixture.release(), ["close after"]);
});

Deno.test("the buffer is bounded and evicts the oldest requests first", async () => {
  const fixture = new Fixture();
  for (let i = 0; i < 20; i++) await fixture.ask("close", `c${i}`, "r", 500_000);
  const taken = fixture.release();
  assert.ok(taken.length >= 15 && taken.length <= 17, `${taken.length} of half a megabyte in 8`);
  assert.equal(taken.at(-1), "close c19");
});
