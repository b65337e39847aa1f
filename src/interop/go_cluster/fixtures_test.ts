/** Every recorded directory of a Go cluster is read as the state that the Go server finds in it. */
import assert from "node:assert/strict";
import {
  clientsAsTold,
  type GoChannel,
  goClusterInMemory,
  goClusterNames,
  type GoNodeFixture,
  type GoSubscription,
  readGoCluster,
  subscriptionsAsTold,
} from "../../../tests/support/store/go_cluster_fixtures.ts";
import { goLogOpener } from "../../store/mod.ts";
import { type NodePast, readNodePast } from "./mod.ts";

for (const name of goClusterNames()) {
  const fixture = readGoCluster(name);
  const key = fixture.environment?.NATS_STREAMING_ENCRYPTION_KEY;
  const open = key === undefined ? undefined : goLogOpener(new TextEncoder().encode(key));
  const files = goClusterInMemory(name);
  const nodes = Object.values(fixture.nodes);
  const pasts = new Map<GoNodeFixture, NodePast>();
  const pastOf = (node: GoNodeFixture) => {
    let past = pasts.get(node);
    if (past === undefined) {
      pasts.set(node, past = readNodePast(files, `/data/${node.raft_dir}`, { open }));
    }
    return past;
  };

  Deno.test(`${name}: how far each node's log goes, its term and members`, () => {
    for (const node of nodes) {
      const { last, term, channelIds, corruptions } = pastOf(node);
      const { last_index, last_term, current_term, channel_ids = {} } = node.raft;
      assert.deepEqual({ last, term }, { last: { index: last_index, term: last_term }, term: current_term });
      assert.deepEqual(Object.fromEntries(channelIds), channel_ids);
      assert.deepEqual(corruptions, []);
    }
  });

  Deno.test(`${name}: clients, channels and subscriptions of the log that counts`, () => {
    const end = ({ raft }: GoNodeFixture) => raft.last_term * 2 ** 32 + raft.last_index;
    const best = Math.max(...nodes.map(end));
    for (const node of nodes.filter((one) => end(one) === best)) {
      const { state, members } = pastOf(node);
      const told = members.map(({ id, address, suffrage }) => `${id} ${address} ${suffrage === 0 ? "Voter" : ""}`);
      assert.deepEqual(told.sort(), [...fixture.recovered.members].sort());
      assert.deepEqual(clientsAsTold(state), fixture.recovered.clients);
      const channels = Object.entries(fixture.recovered.channels);
      assert.deepEqual([...state.channels.keys()].sort(), channels.map(([channel]) => channel).sort());
      for (const [channelName, expected] of channels) {
        const channel = state.channels.get(channelName)!;
        const { last, id, nextSubscriptionId } = channel;
        // Before 0.14 each node assigned its own subscription ids.
        const isCounted = !/old-0\.1[02]/.test(name);
        assert.deepEqual(
          { last, id, next: isCounted ? nextSubscriptionId : 0 },
          { last: expected.last, id: expected.channel_id, next: isCounted ? expected.next_sub_id : 0 },
        );
        const found = subscriptionsAsTold(channel);
        assert.deepEqual(
          comparable(found, expected, isCounted),
          comparable(expected.subscriptions ?? [], expected, isCounted),
        );
      }
    }
  });
}

/** All positions before the first message are equivalent, and snapshots do not record an empty group's last member. */
function comparable(subscriptions: readonly GoSubscription[], { first }: GoChannel, isCounted: boolean) {
  const position = (sequence: number) => Math.max(sequence, first - 1);
  return subscriptions.map((each) => ({
    ...each,
    id: isCounted ? each.id : 0,
    client_id: each.offline && each.queue_group !== undefined ? "" : each.client_id,
    last_sent: each.queue_group === undefined ? position(each.last_sent) : 0,
    ...(each.group_last_sent === undefined ? {} : { group_last_sent: position(each.group_last_sent) }),
  })).sort((a, b) => a.ack_inbox < b.ack_inbox ? -1 : 1);
}
