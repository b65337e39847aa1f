/** This server takes over copies of the directories of Go clusters, with the same command lines. */
import assert from "node:assert/strict";
import { decodeSnapshot as decodeState, type StateSnapshot } from "../../../src/streaming/mod.ts";
import { decodeSnapshot } from "../../../src/raft/snapshots/snapshot_format.ts";
import { logSeal } from "../../../src/store/mod.ts";
import {
  copyGoClusterTo,
  type GoChannel,
  goClusterNames,
  type GoFixture,
  messagesIn,
  readGoCluster,
} from "../../support/store/go_cluster_fixtures.ts";
import { eventually } from "../../support/deadline.ts";
import { SeededRandom } from "../../support/seeded_random.ts";
import { rounds } from "../../support/series.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";
import { freePort } from "../../support/ports.ts";
import type { ServerProcess } from "../../support/processes/server_process.ts";

/** These always run, the others only in the long series: default paths, an encrypted store, killed nodes. */
const FEW = ["default-paths", "encrypted", "killed"];

for (const name of goClusterNames().filter((name) => rounds(0, 1) === 1 || FEW.includes(name))) {
  scenario(`${name}: every node has everything that was committed`, async (harness) => {
    copyGoClusterTo(name, harness.folder);
    const fixture = readGoCluster(name);
    const nodes = await startAll(harness, name, fixture);
    await Promise.all(
      [...nodes.values()].map((node) => node.line(/the Go server's cluster log .* was set aside in .*go-server/)),
    );
    const leader = await Promise.any([...nodes.values()].map((node) => node.leads()));
    await eventually(() => hasMessages(leader, fixture), "the messages that the Go server finds");
    // A node writes its first snapshot after that line, and does not wait for it at a shutdown.
    for (const { raft_dir } of Object.values(fixture.nodes)) {
      await eventually(() => firstSnapshot(`${harness.folder}/${raft_dir}`), "the first snapshot");
    }
    for (const node of nodes.values()) await node.terminate();
    for (const node of Object.values(fixture.nodes)) {
      const state = takenOver(`${harness.folder}/${node.raft_dir}`, fixture);
      assertState(name, state, fixture);
      assertMessages(`${harness.folder}/${node.store_dir}`, state, fixture);
    }
  });
}

async function startAll(harness: Scenario, name: string, fixture: GoFixture): Promise<Map<string, ServerProcess>> {
  const { url } = await harness.server(["-cid", "carrier"]);
  return new Map(
    Object.entries(fixture.server_flags).map(([id, flags]) => {
      const cwd = name === "default-paths" ? harness.folder : `${harness.folder}/${id}`;
      return [
        id,
        harness.launch([...flags.split(" "), "-nats_server", url, "-m", `${freePort()}`], {
          cwd,
          env: fixture.environment ?? {},
        }),
      ];
    }),
  );
}

/** Whether the leader's page reports the same messages. Limits may take a moment to apply. */
async function hasMessages(leader: ServerProcess, { recovered, acked_up_to }: GoFixture): Promise<true | undefined> {
  const page = await fetch(`http://127.0.0.1:${leader.args.at(-1)}/streaming/channelsz?subs=1`);
  const { channels = [] } = await page.json() as { channels?: { name: string; first_seq: number; last_seq: number }[] };
  for (const { name, first_seq, last_seq } of channels) {
    const { first, last } = recovered.channels[name]!;
    if (acked_up_to === undefined && (first_seq !== first || last_seq !== last)) return undefined;
  }
  return true;
}

function firstSnapshot(directory: string): string | undefined {
  const indexOf = (name: string) => Number(/-(\d+)\.snapshot$/.exec(name)?.[1]);
  const names = [...Deno.readDirSync(`${directory}/snapshots`)].map(({ name }) => name);
  const [first] = names.filter((name) => indexOf(name) >= 0).sort((a, b) => indexOf(a) - indexOf(b));
  return first && `${directory}/snapshots/${first}`;
}

/** The state as it was taken over, before anything was delivered. */
function takenOver(directory: string, { cluster_id, environment }: GoFixture): StateSnapshot {
  const { state, sealed } = decodeSnapshot(Deno.readFileSync(firstSnapshot(directory)!), cluster_id);
  if (!sealed) return decodeState(state);
  const key = new TextEncoder().encode(environment!.NATS_STREAMING_ENCRYPTION_KEY);
  return decodeState(logSeal({ key, cipher: "AES", random: new SeededRandom(1) }).open(state));
}

function assertState(name: string, state: StateSnapshot, { recovered, acked_up_to }: GoFixture): void {
  assert.deepEqual(
    state.clients.map(({ id, heartbeatInbox }) => [id, heartbeatInbox]).sort(),
    recovered.clients.map(({ id, hb_inbox }) => [id, hb_inbox]).sort(),
  );
  assert.deepEqual(state.channels.map((channel) => channel.name).sort(), Object.keys(recovered.channels).sort());
  for (const channel of state.channels) {
    const expected = recovered.channels[channel.name]!;
    // Which of the last messages exist depends on the leader, but no acknowledged one is missing.
    if (acked_up_to === undefined) assert.equal(channel.last, expected.last, channel.name);
    else assert.ok(channel.last >= (acked_up_to[channel.name] ?? 0), channel.name);
    const found = channel.subscriptions.map((each) => {
      const group = channel.groups[each.group - 1];
      return {
        ack_inbox: each.ackInbox,
        inbox: each.inbox,
        client_id: each.clientId,
        group: group?.name ?? "",
        durable: each.durableName,
        in_flight: each.maxInFlight,
        ack_wait: each.ackWaitInSecs,
        offline: each.offline,
        last_sent: Math.max(group?.lastSent ?? each.lastSent, expected.first - 1),
        pending: each.pending,
      };
    });
    assert.deepEqual(sorted(found), sorted(subscriptionsOf(expected)), `${name}, channel ${channel.name}`);
  }
}

function subscriptionsOf({ subscriptions = [], first }: GoChannel) {
  return subscriptions.map((each) => ({
    ack_inbox: each.ack_inbox,
    inbox: each.inbox,
    client_id: each.queue_group !== undefined && each.offline ? "" : each.client_id,
    group: each.queue_group ?? "",
    durable: each.durable_name ?? "",
    in_flight: each.max_in_flight,
    ack_wait: each.ack_wait_secs,
    offline: each.offline,
    last_sent: Math.max(each.group_last_sent ?? each.last_sent, first - 1),
    pending: [...each.pending],
  }));
}

function sorted<T extends { readonly ack_inbox: string }>(list: T[]): T[] {
  return list.sort((a, b) => a.ack_inbox < b.ack_inbox ? -1 : 1);
}

function assertMessages(store: string, state: StateSnapshot, { recovered, acked_up_to, environment }: GoFixture): void {
  for (const channel of state.channels) {
    const expected = recovered.channels[channel.name]!;
    const found = messagesIn(store, channel.name, expected.first, environment?.NATS_STREAMING_ENCRYPTION_KEY);
    if (acked_up_to !== undefined) {
      assert.ok(found.last >= (acked_up_to[channel.name] ?? 0) && found.count === found.last);
      continue;
    }
    assert.deepEqual(
      { channel: channel.name, ...found },
      {
        channel: channel.name,
        first: expected.count === 0 ? 0 : expected.first,
        last: expected.count === 0 ? 0 : expected.last,
        count: expected.count,
        sha256: expected.messages_sha256,
      },
    );
  }
}

scenario(
  "when two nodes of a Go cluster are lost for good, the third continues alone with all its data",
  async (harness) => {
    copyGoClusterTo("default-paths", harness.folder);
    const fixture = readGoCluster("default-paths");
    const { url } = await harness.server(["-cid", "carrier"]);
    const options = [...fixture.server_flags["b"]!.split(" "), "-nats_server", url, "-m", `${freePort()}`];
    const waiting = harness.launch(options);
    await waiting.line(/taken over once a majority of these nodes is there: waiting for a, c/);
    await waiting.terminate();
    const several = harness.launch(["-cluster_force_members", "b,c", ...options]);
    assert.equal(await several.exit(), 1);
    assert.match(several.tail(), /can be taken over from one node alone: name only the one whose log goes furthest/);
    const forced = harness.launch(["-cluster_force_members", "b", ...options]);
    assert.equal(await forced.exit(), 0, forced.tail());
    const alone = await harness.launch(options).leads();
    await eventually(() => hasMessages(alone, fixture), "the messages that the Go server finds");
    const directory = `${harness.folder}/test-cluster/b/test-cluster`;
    await eventually(() => firstSnapshot(directory), "the first snapshot");
    await alone.terminate();
    const again = await harness.launch(options).leads();
    await again.line(
      /read: .*go-server: the log of the Go server that this state is from; "export-go" gives the state back/,
    );
    await again.terminate();
    assertState("default-paths", takenOver(directory, fixture), fixture);
  },
);
