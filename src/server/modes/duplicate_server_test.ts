/** Tests the detection of another server with the same cluster id, in virtual time. */
import assert from "node:assert/strict";
import { MemoryNet } from "../../../tests/support/virtual/memory_bus.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { CloseRequest, ConnectRequest, ConnectResponse } from "../../protocol/messages/client_messages.ts";
import { Nuid } from "../../protocol/nuid.ts";
import { serverInfo } from "../../protocol/subjects/subjects.ts";
import { refuseDuplicateServer } from "./duplicate_server.ts";

class Fixture {
  readonly clock = new VirtualClock();
  readonly net = new MemoryNet(this.clock);
  readonly bus = this.net.connect("starting");
  readonly asked: string[] = [];

  /** Replies to connect requests with these bytes, after a delay. */
  respond(payload: Uint8Array, after = 0): void {
    const bus = this.net.connect("other");
    bus.subscribe("_STAN.discover.cid", (message) => {
      this.asked.push(ConnectRequest.decode(message.buffer, message.payloadStart, message.payloadEnd).clientId);
      const reply = message.buffer.slice(message.replyStart, message.replyEnd);
      this.clock.wakeAt(this.clock.now() + after, () => bus.publish(reply, payload));
    });
    bus.subscribe("closing", (message) => {
      const { clientId } = CloseRequest.decode(message.buffer, message.payloadStart, message.payloadEnd);
      this.asked.push(`close ${clientId}`);
      bus.publish(message.buffer.slice(message.replyStart, message.replyEnd), new Uint8Array(0));
    });
  }

  /** Returns the result of the detection and its duration. */
  async detect(): Promise<string> {
    const begin = this.clock.now();
    let outcome: string | undefined;
    refuseDuplicateServer(this.bus, serverInfo("cid", "_STAN.discover", ""), new Nuid(new SeededRandom(1))).then(
      () => outcome = "nobody",
      (error: Error) => outcome = `${error.name}: ${error.message}`,
    );
    await this.clock.until(() => outcome !== undefined, 5_000);
    return `${outcome} after ${this.clock.now() - begin} ms`;
  }
}

const found = 'StartFailed: discovered another streaming server with cluster ID "cid"';

Deno.test("the start continues when there is no responder", async () => {
  assert.equal(await new Fixture().detect(), "nobody after 0 ms");
});

Deno.test("the start continues when a subscriber does not reply", async () => {
  const fixture = new Fixture();
  fixture.net.connect("deaf").subscribe("_STAN.discover.cid", () => {});
  assert.equal(await fixture.detect(), "nobody after 750 ms");
});

Deno.test("another server that registers the probe is asked to close it", async () => {
  const fixture = new Fixture();
  fixture.respond(ConnectResponse.encode({ closeRequests: "closing" }), 20);
  assert.equal(await fixture.detect(), `${found} after 20 ms`);
  assert.deepEqual(fixture.asked, ["cid", "close cid"]);
});

Deno.test("another server that refuses the probe is detected too", async () => {
  const fixture = new Fixture();
  fixture.respond(ConnectResponse.encode({ error: "stan: clientID already registered" }));
  assert.equal(await fixture.detect(), `${found} after 0 ms`);
  assert.deepEqual(fixture.asked, ["cid"]);
});

Deno.test("a server beyond a leaf connection does not fail the start, unless another is beyond a route", async () => {
  for (const [isRouted, outcome] of [[false, "nobody"], [true, found]] as const) {
    const fixture = new Fixture();
    Object.assign(fixture.bus, { isHeardAfar: () => true, isHeardOverRoute: () => isRouted });
    fixture.respond(ConnectResponse.encode({ closeRequests: "closing" }));
    assert.equal(await fixture.detect(), `${outcome} after 0 ms`);
    assert.deepEqual(fixture.asked, ["cid", "close cid"]);
  }
});

Deno.test("a reply after the timeout is ignored", async () => {
  const fixture = new Fixture();
  fixture.respond(ConnectResponse.encode({ closeRequests: "closing" }), 751);
  assert.equal(await fixture.detect(), "nobody after 750 ms");
});

Deno.test("a malformed reply fails the start", async () => {
  const fixture = new Fixture();
  fixture.respond(Uint8Array.of(0x0a, 0xff));
  assert.match(await fixture.detect(), /^StartFailed: unmarshall error while detecting another server instance: /);
});

Deno.test("the detection fails without a connection", async () => {
  const fixture = new Fixture();
  fixture.bus.disconnect();
  assert.match(await fixture.detect(), /^StartFailed: request error detecting another server instance: /);
});
