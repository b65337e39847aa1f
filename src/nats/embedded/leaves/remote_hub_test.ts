/** Dialing a hub over hours and days of virtual time. */
import assert from "node:assert/strict";
import { bytes, collect } from "../../../../tests/support/nats/mesh.ts";
import { MemoryNetwork } from "../../../../tests/support/virtual/memory_network.ts";
import { RecordingLog } from "../../../../tests/support/recording_log.ts";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import { type EmbeddedNatsOptions, type NatsServer, startNatsServer } from "../mod.ts";
import { DEFAULT_NATS_LIMITS } from "../../../../tests/support/nats/default_limits.ts";
import "../../../../tests/support/virtual/preloaded.ts";

const DAY = 86_400_000;
const PORT = 7_422;

class Fixture {
  readonly clock = new VirtualClock();
  readonly network = new MemoryNetwork();
  readonly log = new RecordingLog();
  #seed = 0;

  /** The log without debug lines. */
  get lines(): readonly string[] {
    return this.log.lines.filter((line) => !line.startsWith("DBG"));
  }

  async start(host: string, options: Partial<EmbeddedNatsOptions>): Promise<NatsServer> {
    const parts = {
      network: this.network.host(host),
      clock: this.clock,
      random: new SeededRandom(++this.#seed),
      log: this.log,
    };
    let server: NatsServer | undefined;
    void startNatsServer({ ...DEFAULT_NATS_LIMITS, host, port: 4_222, serverName: host, ...options }, parts).then((
      one,
    ) => server = one);
    await this.clock.until(() => server !== undefined, 1_000, "the start");
    return server!;
  }

  startHub(): Promise<NatsServer> {
    const port = { host: "10.0.0.1", port: PORT, authorization: {} };
    return this.start("10.0.0.1", { leafNodes: { port } });
  }

  startLeaf(more: object = {}): Promise<NatsServer> {
    const remote = { urls: [`nats-leaf://10.0.0.1:${PORT}`], ...more };
    return this.start("10.0.0.2", { leafNodes: { remotes: [remote] } });
  }

  async stop(...servers: NatsServer[]): Promise<void> {
    let closed = 0;
    for (const server of servers) void server.close().then(() => closed++);
    await this.clock.until(() => closed === servers.length, 10_000, "the end");
  }
}

Deno.test("during a day without the hub, a leaf node logs little, keeps no state and serves clients; then it reconnects", async () => {
  const fixture = new Fixture();
  const leaf = await fixture.startLeaf();
  const [one, other] = [leaf.openBus("one"), leaf.openBus("other")];
  const heard = collect(other, "local");
  for (let shift = 1; shift <= 3; shift++) {
    await fixture.clock.advance(DAY / 3);
    one.publish(bytes("local"), bytes(`shift ${shift}`));
    await fixture.clock.advance(1);
    assert.equal(heard.length, shift);
  }
  const complaints = fixture.lines.filter((line) => line.includes("leafnode"));
  // The first attempt, then one of 3,600.
  assert.ok(complaints.length > 1 && complaints.length < 12, complaints.join("\n"));
  assert.match(complaints[0]!, /remote server "10\.0\.0\.1:7422" \(attempt 1\): nobody listens/);
  assert.deepEqual([leaf.leaves.list().length, leaf.globalAccount.tree.remoteCount], [0, 0]);
  const hub = await fixture.startHub();
  await fixture.clock.until(() => hub.leaves.list().length === 1, 9_000, "the leaf");
  await fixture.clock.until(() => leaf.leaves.list().length === 1, 1_000, "the hub's welcome");
  assert.equal(
    fixture.log.count(/INF .*Leafnode connection created for account: \$G/),
    1,
    "the log tells of the end of it",
  );
  await fixture.stop(hub);
  await fixture.clock.until(() => leaf.leaves.list().length === 0, 1_000, "the loss");
  const again = await fixture.startHub();
  await fixture.clock.until(() => leaf.leaves.list().length === 1, 4_000, "the hub, which was away for a moment");
  await fixture.stop(again, leaf);
});

Deno.test("a hub that refuses the login is dialed with backoff, and the refusal is logged once", async () => {
  const fixture = new Fixture();
  const hub = await fixture.start("10.0.0.1", {
    leafNodes: { port: { host: "10.0.0.1", port: PORT, authorization: { user: "u", password: "p" } } },
  });
  const log = fixture.lines.length;
  const leaf = await fixture.startLeaf({ urls: [`nats-leaf://u:wrong@10.0.0.1:${PORT}`] });
  await fixture.clock.advance(DAY / 24);
  const own = fixture.lines.slice(log).filter((line) => line.includes("10.0.0.1:7422 - lid"));
  assert.deepEqual(own.map((line) => line.replace(/.*lid:\d+ - /, "").replace(/: .*/, "")), [
    "Leafnode connection created for account",
    "Leafnode Error 'Authorization Violation'",
    "Leafnode connection closed",
  ]);
  assert.equal(hub.leaves.list().length, 0);
  await fixture.stop(leaf, hub);
});

Deno.test("after a loop is detected, the hub is not dialed for 30 seconds", async () => {
  const fixture = new Fixture();
  const hub = await fixture.startHub();
  const leaf = await fixture.startLeaf();
  await fixture.clock.until(() => hub.leaves.list().length === 1, 1_000, "the leaf");
  // The leaf node has a second connection to the hub, which forms the loop.
  const port = { host: "10.0.0.2", port: PORT, authorization: {} };
  await fixture.stop(leaf);
  const bridge = await fixture.start("10.0.0.2", {
    leafNodes: { port, remotes: [{ urls: [`nats-leaf://10.0.0.1:${PORT}`] }] },
  });
  await fixture.clock.until(() => hub.leaves.list().length === 1, 1_000, "the bridge");
  const remotes = [{ urls: [`nats-leaf://10.0.0.2:${PORT}`] }];
  hub.reload({ ...hub.options, leafNodes: { ...hub.options.leafNodes, remotes } });
  await fixture.clock.until(() => fixture.log.count(/Loop detected/) > 0, 10_000, "the loop");
  const found = fixture.log.count(/ERR .*Loop detected/);
  await fixture.clock.advance(25_000);
  assert.equal(fixture.log.count(/ERR .*Loop detected/), found);
  await fixture.stop(bridge, hub);
});
