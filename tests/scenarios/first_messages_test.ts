/** Checks on an in-memory network which frames share one write, so that a client has them together with its reply. */
import assert from "node:assert/strict";
import { MemoryFiles } from "../support/virtual/memory_files.ts";
import { MemoryNetwork } from "../support/virtual/memory_network.ts";
import { bytesOf, quietConnect } from "../support/nats/raw_nats_client.ts";
import { RecordingLog } from "../support/recording_log.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { VirtualClock } from "../support/virtual/virtual_clock.ts";
import { effectiveOptions } from "../../src/config/mod.ts";
import { parseCommandLine } from "../../src/config/with_files.ts";
import { textOf } from "../../src/nats/wire/frames.ts";
import { builtIns } from "../../src/compose/built_ins.ts";
import {
  Ack,
  ConnectRequest,
  PubMsg,
  StartPosition,
  SubscriptionRequest,
  SubscriptionResponse,
} from "../../src/protocol/messages/client_messages.ts";
import type { System } from "../../src/compose/registry.ts";
import { serve } from "../../src/compose/serve.ts";
import "../support/virtual/preloaded.ts";

const HOST = "10.0.0.1";

/** One STAN client on one connection. It sees each write of the server separately. */
interface Client {
  /** Sends protocol text and returns the resulting writes: `a` for a reply, `m` for a message, `P` for a PONG. */
  say(text: string): Promise<string[]>;
  /** Returns the last reply to a request. */
  respond(): Uint8Array;
}

async function withClient(args: readonly string[], test: (client: Client) => Promise<void>): Promise<void> {
  const clock = new VirtualClock();
  const network = new MemoryNetwork().host(HOST);
  const log = new RecordingLog();
  const parsed = parseCommandLine(["-a", HOST, ...args], { read: () => "", env: () => undefined });
  assert.equal(parsed.kind, "run");
  const system = { clock, network, random: new SeededRandom(1), files: new MemoryFiles(), log, natsLog: log };
  const starting = serve(
    effectiveOptions((parsed as Extract<typeof parsed, { kind: "run" }>).options, () => undefined),
    {
      system: system as Partial<System> as System,
      registry: builtIns(),
      runtime: "test",
      openFiles: () => ({ open: 0, max: 0 }),
      monitor: () => Promise.resolve(undefined),
      onFatal: (reason) => assert.fail(reason),
    },
  );
  await clock.advance(10_000);
  const server = await starting;
  const connection = await network.dial({ host: HOST, port: 4222 }, { timeout: 1 });
  const writes: string[] = [];
  const read = async () => {
    const buffer = new Uint8Array(65_536);
    for (let count = await connection.read(buffer); count > 0; count = await connection.read(buffer)) {
      writes.push(textOf(buffer, 0, count));
    }
  };
  const reading = read();
  let response = "";
  await test({
    async say(text) {
      await clock.settle();
      writes.length = 0;
      await connection.write(bytesOf(text));
      await clock.settle();
      response = writes.find((write) => write.includes("MSG answer ")) ?? response;
      return writes.map((write) =>
        [...write.matchAll(/MSG (answer|message) |PONG/g)].map((found) => found[1]?.[0] ?? "P").join("")
      );
    },
    respond() {
      const [line, size] = /MSG answer 1 (\d+)\r\n/.exec(response)!;
      const start = response.indexOf(line) + line.length;
      return bytesOf(response.slice(start, start + Number(size)));
    },
  });
  connection.close();
  await reading;
  const stopping = server.stop();
  await clock.advance(10_000);
  await stopping;
}

function request(subject: string, payload: Uint8Array): string {
  return `PUB ${subject} answer ${payload.length}\r\n${textOf(payload, 0, payload.length)}\r\n`;
}

function bytes(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

for (const [store, args] of Object.entries({ memory: [], file: ["-store", "file", "-dir", "d"] })) {
  Deno.test(`the first messages share one write with the reply to the subscribe request (${store})`, async () => {
    await withClient(args, async (client) => {
      await client.say(quietConnect() + "SUB answer 1\r\nSUB message 2\r\nSUB beat 3\r\n");
      const me = ConnectRequest.encode({ clientId: "me", heartbeatInbox: "beat", protocol: 1, connId: bytes("c") });
      await client.say(request("_STAN.discover.test-cluster", me));
      for (let i = 0; i < 10; i++) {
        const message = PubMsg.encode({ clientId: "me", guid: `${i}`, subject: "foo", data: bytes("x") });
        await client.say(request("_STAN.pub.test-cluster.foo", message));
      }
      const subscribeRequest = { clientId: "me", subject: "foo", inbox: "message", startPosition: StartPosition.first };
      for (const queueGroup of ["", "group"]) {
        const subscribe = SubscriptionRequest.encode({
          ...subscribeRequest,
          queueGroup,
          maxInFlight: 3,
          ackWaitInSecs: 30,
        });
        assert.deepEqual(await client.say(request("_STAN.sub.test-cluster", subscribe)), ["ammm"]);
        const { ackInbox } = SubscriptionResponse.decode(client.respond());
        const ack = (sequence: number) => request(ackInbox, Ack.encode({ subject: "foo", sequence }));
        // The deliveries that the acks allow arrive no later than the reply to the flush after them.
        assert.deepEqual(await client.say(`${ack(1)}${ack(2)}${ack(3)}PING\r\n`), ["Pmmm"]);
        assert.deepEqual(await client.say(`${ack(5)}PING\r\n`), ["Pm"]);
      }
    });
  });
}
