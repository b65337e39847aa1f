/** Requests that are buffered until this node leads, in virtual time. */
import assert from "node:assert/strict";
import { MemoryNet } from "../../../tests/support/memory_bus.ts";
import { VirtualClock } from "../../../tests/support/virtual_clock.ts";
import type { Inbound } from "../../ports/message_bus.ts";
import { CloseRequest, ConnectRequest } from "../../protocol/client_messages.ts";
import { serverInfo } from "../../protocol/subjects.ts";
import { RecentRequests } from "../replica/recent_requests.ts";
import { RequestLedger } from "../requests/request_ledger.ts";
import { clientRequests } from "../requests/router.ts";
import { RequestBuffer } from "./request_buffer.ts";

const encoder = new TextEncoder();

class World {
  readonly clock = new VirtualClock();
  readonly client = new MemoryNet(this.clock);
  readonly bus = this.client.connect("client");
  readonly recent = new RecentRequests();
  readonly told: string[] = [];
  readonly connections = new Map<string, object>();
  readonly buffer: RequestBuffer;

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
    this.buffer = new RequestBuffer({
      clock: this.clock,
      recent: this.recent,
      ledger: new RequestLedger(),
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

  /** Releases the buffer and returns the resulting calls. */
  release(): string[] {
    this.told.length = 0;
    this.buffer.release();
    return this.told;
  }
}

Deno.test("buffered requests are executed once and in order", async () => {
  const world = new World();
  await world.ask("discover", "a");
  await world.ask("close", "b");
  assert.deepEqual(world.told, []);
  assert.deepEqual(world.release(), ["connect a", "close b"]);
  assert.deepEqual(world.release(), []);
});

Deno.test("expired requests and requests without a reply subject are not executed", async () => {
  const world = new World();
  await world.ask("discover", "old");
  await world.ask("discover", "silent", "");
  await world.clock.advance(1_501);
  await world.ask("discover", "young");
  assert.deepEqual(world.release(), ["connect young"]);
});

Deno.test("an executed request only gets its reply again, and a second identical one is executed", async () => {
  const world = new World();
  await world.ask("close", "a");
  await world.ask("close", "a");
  world.recent.note({ kind: "disconnect", clientId: "a" }, world.clock.now());
  assert.deepEqual(world.release(), ["closed before a", "close a"]);
});

Deno.test("a request from before its client reconnected is not executed", async () => {
  const world = new World();
  const connId = new Uint8Array(0);
  await world.ask("close", "a");
  await world.ask("close", "b");
  await world.ask("discover", "a");
  await world.ask("sub", "a");
  await world.ask("close", "b");
  world.recent.note({
    ...{ kind: "connect", clientId: "a", heartbeatInbox: "", connId, protocol: 1 },
    ...{ pingInterval: 5, pingMaxOut: 3, replace: true },
  }, world.clock.now());
  assert.deepEqual(world.release(), ["close b", "connected before a", "subscribe a", "close b"]);
});

Deno.test("a close that was executed without a reply gets one", async () => {
  const world = new World();
  world.connections.set("a", {});
  await world.ask("close", "a");
  world.recent.note({ kind: "disconnect", clientId: "a" }, world.clock.now());
  world.connections.delete("a");
  assert.deepEqual(world.release(), ["closed before a"]);
});

Deno.test("a request from a replaced connection is not executed, even if the new connect was not received", async () => {
  const world = new World();
  for (const client of ["a", "b"]) world.connections.set(client, {});
  for (const client of ["a", "b", "c"]) await world.ask("close", client);
  world.connections.set("a", {});
  // Connected before, but not here yet.
  world.connections.set("c", {});
  assert.deepEqual(world.release(), ["close b", "close c"]);
});

Deno.test("a request that precedes an executed request of the same client stays refused", async () => {
  const world = new World();
  await world.ask("sub", "a");
  await world.ask("sub", "b");
  await world.ask("unsub", "a");
  await world.ask("close", "a");
  world.recent.note(
    { kind: "unsubscribe", clientId: "a", channel: "", inbox: "", remove: false },
    world.clock.now(),
  );
  assert.deepEqual(world.release(), ["subscribe b", "ended before a", "close a"]);
});

Deno.test("a repeated connect request is executed once", async () => {
  const world = new World();
  const connId = new Uint8Array(0);
  for (let i = 0; i < 3; i++) await world.ask("discover", "a");
  for (let i = 0; i < 2; i++) await world.ask("discover", "b");
  world.recent.note({
    ...{ kind: "connect", clientId: "b", heartbeatInbox: "", connId, protocol: 1 },
    ...{ pingInterval: 5, pingMaxOut: 3, replace: false },
  }, world.clock.now());
  assert.deepEqual(world.release(), ["connect a", "connected before b", "connected before b"]);
});

Deno.test("requests that a snapshot may include are not executed", async () => {
  const world = new World();
  await world.ask("close", "before");
  world.buffer.replaced();
  await world.clock.advance(500);
  await world.ask("close", "perhaps");
  await world.clock.advance(600);
  await world.ask("close", "after");
  assert.deepEqual(world.release(), ["close after"]);
});

Deno.test("the buffer is bounded and evicts the oldest requests first", async () => {
  const world = new World();
  for (let i = 0; i < 20; i++) await world.ask("close", `c${i}`, "r", 500_000);
  const taken = world.release();
  assert.ok(taken.length >= 15 && taken.length <= 17, `${taken.length} of half a megabyte in 8`);
  assert.equal(taken.at(-1), "close c19");
});
