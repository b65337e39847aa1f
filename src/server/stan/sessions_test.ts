/** Client registration, in virtual time. */
import assert from "node:assert/strict";
import { MemoryNet } from "../../../tests/support/virtual/memory_bus.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { ConnectRequest, ConnectResponse } from "../../protocol/messages/client_messages.ts";
import type { Operation } from "../../protocol/operations/operations.ts";
import { serverInfo } from "../../protocol/subjects/subjects.ts";
import { Machine } from "../../streaming/mod.ts";
import { Sessions } from "./sessions.ts";

const SETTINGS = { heartbeatInterval: 60_000, heartbeatTimeout: 1, heartbeatFailCount: 1 };
const encoder = new TextEncoder();

class Fixture {
  readonly clock = new VirtualClock();
  readonly net = new MemoryNet(this.clock);
  readonly client = this.net.connect("client");
  readonly machine = new Machine(SETTINGS);
  readonly responses: string[] = [];

  constructor() {
    const bus = this.net.connect("server");
    const outbound = {
      leaderEpoch: 1,
      sendReply: (to: Uint8Array, payload: Uint8Array) => bus.publish(to, payload),
      replyWhenLeased: (run: () => void) => run(),
    };
    const journal = {
      commit: (operations: Operation[]) =>
        Promise.resolve(operations.map((operation) => this.machine.apply(operation, 1, this.clock.now()))),
    };
    const sessions = new Sessions(
      {
        ...{ machine: this.machine, journal, outbound, bus, clock: this.clock, clustered: false },
        ...{
          publisher: { flush() {}, clientsChanged() {}, replies: { refuse: (_: unknown, send: () => void) => send() } },
          log: {},
          refusals: { error() {} },
        },
        info: () => serverInfo("cid", "_STAN.discover", ""),
      } as never,
    );
    bus.subscribe("connect", (message) => sessions.connect(message));
    this.client.subscribe("answers", ({ buffer, payloadStart, payloadEnd }) => {
      this.responses.push(ConnectResponse.decode(buffer.subarray(payloadStart, payloadEnd)).error || "welcome");
    });
    // The client is subscribed but does not reply.
    this.client.subscribe("hb", () => {});
  }

  async connect(connId: string): Promise<void> {
    const connection = { clientId: "me", heartbeatInbox: "hb", protocol: 1, connId: encoder.encode(connId) };
    const request = ConnectRequest.encode({ ...connection, pingInterval: 5, pingMaxOut: 3 });
    this.client.publishRequest(encoder.encode("connect"), encoder.encode("answers"), request);
    await this.clock.advance(600);
  }
}

Deno.test("an unresponsive client that retries on the same connection keeps its state", async () => {
  const fixture = new Fixture();
  await fixture.connect("one");
  const registered = fixture.machine.state.clients.get("me");
  await fixture.connect("one");
  assert.deepEqual(fixture.responses, ["welcome", "welcome"]);
  assert.equal(fixture.machine.state.clients.get("me"), registered);
});

Deno.test("an unresponsive client loses its id to another connection", async () => {
  const fixture = new Fixture();
  await fixture.connect("one");
  const registered = fixture.machine.state.clients.get("me");
  await fixture.connect("two");
  assert.deepEqual(fixture.responses, ["welcome", "welcome"]);
  assert.notEqual(fixture.machine.state.clients.get("me"), registered);
});
