/** A leaf connection on a line of 50 kbit/s with deep buffers, in virtual time. */
import { bytesOf } from "../../../../tests/support/nats/raw_nats_client.ts";
import assert from "node:assert/strict";
import { MemoryNetwork } from "../../../../tests/support/virtual/memory_network.ts";
import { RecordingLog } from "../../../../tests/support/recording_log.ts";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import type { Connection, Network } from "../../../ports/network.ts";
import type { LeafCompression } from "../embedded_nats_options.ts";
import { type LeafNodeOptions, type NatsServer, startNatsServer } from "../mod.ts";
import { DEFAULT_NATS_LIMITS } from "../../../../tests/support/nats/default_limits.ts";
import "../../../../tests/support/virtual/preloaded.ts";

const BYTES_PER_MILLI = 6.25;
const LATENCY = 50;
const PACKET = 1_400;
/** What socket buffers and proxies hold, in milliseconds of the line: longer than two ping intervals. */
const BUFFERED = 80_000;
const SUBJECT = bytesOf("data");

class SlowLine {
  readonly clock = new VirtualClock();
  readonly log = new RecordingLog();
  isDead = false;
  readonly #network = new MemoryNetwork();

  async start(host: string, leafNodes: LeafNodeOptions): Promise<NatsServer> {
    const inner = this.#network.host(host);
    const network: Network = {
      ...inner,
      dial: async (...all) => this.#slow(await inner.dial(...all)),
      listen: async (options) => {
        const listener = await inner.listen(options);
        const accept = async () => await listener.accept().then((each) => each && this.#slow(each));
        return { address: listener.address, close: () => listener.close(), accept };
      },
    };
    const ports = { network, clock: this.clock, random: new SeededRandom(Number(host.at(-1))), log: this.log };
    return await startNatsServer({ ...DEFAULT_NATS_LIMITS, host, port: 4_222, serverName: host, leafNodes }, ports);
  }

  #slow(connection: Connection): Connection {
    const { clock } = this;
    let idleAt = 0;
    return {
      ...{ local: connection.local, remote: connection.remote },
      read: (into) => connection.read(into),
      close: () => this.isDead ? undefined : connection.close(),
      write: (bytes) => {
        if (this.isDead) return new Promise(() => {});
        for (let at = 0; at < bytes.length; at += PACKET) {
          const packet = bytes.slice(at, at + PACKET);
          idleAt = Math.max(idleAt, clock.now()) + packet.length / BYTES_PER_MILLI;
          clock.wakeAt(idleAt + LATENCY, () => void (this.isDead || connection.write(packet).catch(() => {})));
        }
        return new Promise((resolve) => void clock.wakeAt(Math.max(clock.now(), idleAt - BUFFERED), resolve));
      },
    };
  }
}

/** Connects a leaf node, and publishes `payloads` there for a subscriber at the hub. */
async function upload(compression: LeafCompression, payloads: readonly Uint8Array[]) {
  const line = new SlowLine();
  const hub = await line.start("10.0.0.1", { port: { host: "10.0.0.1", port: 7_422, authorization: {} } });
  const leaf = await line.start("10.0.0.2", { remotes: [{ urls: ["nats-leaf://10.0.0.1"], compression }] });
  const sizes: number[] = [];
  hub.openBus("reader").subscribe("data", ({ payloadStart, payloadEnd }) => sizes.push(payloadEnd - payloadStart));
  const writer = leaf.openBus("writer");
  await line.clock.until(() => writer.isHeard!(SUBJECT), 5_000, "the hub's interest");
  for (const payload of payloads) writer.publish(SUBJECT, payload);
  const finished = (within: number) => line.clock.until(() => sizes.length === payloads.length, within, "the upload");
  return { line, hub, leaf, sizes, finished };
}

function incompressible(count: number, size: number): Uint8Array[] {
  const random = new SeededRandom(7);
  return Array.from({ length: count }, () => {
    const payload = new Uint8Array(size);
    random.fill(payload);
    return payload;
  });
}

for (const [mode, count, size] of [["off", 1_000, 1_000], ["s2_auto", 1, 1_000_000]] as const) {
  Deno.test(`${count} messages of ${size} bytes cross a slow line without a disconnect, compression ${mode}`, async () => {
    const { line, sizes, finished } = await upload({ mode }, incompressible(count, size));
    await finished(200_000);
    assert.deepEqual(sizes, Array(count).fill(size));
    assert.equal(line.log.count(/connection closed/), 0);
  });
}

Deno.test("by default a slow line is compressed in both directions", async () => {
  const text = bytesOf('{"item":"book","price":12,"shop":"north"}'.repeat(25));
  const { hub, leaf, finished, line } = await upload({ mode: "s2_auto" }, Array(1_000).fill(text));
  // Uncompressed, the upload would take 166 s.
  await finished(20_000);
  await line.clock.advance(2_000);
  assert.deepEqual([hub, leaf].map((server) => server.leaves.list()[0]!.compression), ["s2_fast", "s2_fast"]);
});

Deno.test("a line that dies during an upload is closed at the write deadline", async () => {
  const { line, leaf, hub } = await upload({ mode: "off" }, incompressible(1_000, 1_000));
  await line.clock.advance(20_000);
  line.isDead = true;
  await line.clock.until(() => leaf.leaves.list().length === 0, 15_000, "the write deadline");
  await line.clock.until(() => hub.leaves.list().length === 0, 15_000, "the hub's write deadline");
});
