/** Several accounts on one Raft log: isolation on every node, and fail-over. */
import assert from "node:assert/strict";
import { STEADY } from "../../support/processes/cluster.ts";
import { eventually } from "../../support/deadline.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";
import { OPERATIONS, outcomeOf, prepareOperations, unnoticedBy } from "../jetstream_api/operations.ts";
import { account, accounts, codeOf, Nodes, Tenant } from "./support.ts";

/**
 * Without direct links, Raft messages pass through the streaming account. An unplanned leader change would send
 * advisories to the account that must receive nothing.
 */
function configuration(node: number, ...names: string[]): string {
  const cluster = `cluster { node_id: n${node}, peers: [n0, n1, n2], links: false, ${STEADY} }`;
  return `${accounts(...names.map((name) => account(name)))}streaming { ${cluster} }`;
}

/** Runs every operation in B on every node, while the streaming account A watches; and the reverse. */
async function checkIsolation(fixture: Scenario, nodes: Nodes): Promise<void> {
  for (const [i, { server }] of nodes.all.entries()) {
    const [a, b] = [await Tenant.connect(fixture, server.url, "A"), await Tenant.connect(fixture, server.url, "B")];
    for (const [{ connection }, other] of [[b, a], [a, b]] as const) {
      await unnoticedBy(other.connection, `node ${i}`, async () => {
        await prepareOperations(connection);
        for (const [operation, body, code = "done"] of OPERATIONS.filter(([name]) => !name.includes("STEPDOWN"))) {
          assert.equal(await outcomeOf(connection, `$JS.API.${operation}`, body), code, `${operation} on node ${i}`);
        }
      });
    }
    assert.deepEqual([await a.payloads("KEPT"), await b.payloads("KEPT")], [["of A"], ["of B"]]);
  }
}

scenario(
  "accounts are isolated on every node, after a restart in another order, and across a fail-over",
  async (fixture) => {
    const nodes = new Nodes(fixture);
    await nodes.start((i) => configuration(i, "A", "B", "IDLE"));
    for (const name of ["A", "B"]) {
      const tenant = await Tenant.connect(fixture, nodes.all[0]!.server.url, name);
      await tenant.addStream("KEPT", { num_replicas: 3 });
      await tenant.request("KEPT.a", `of ${name}`);
    }
    await checkIsolation(fixture, nodes);
    await nodes.start((i) => i === 0 ? configuration(i, "IDLE", "A", "B") : configuration(i, "B", "IDLE", "A"));
    await checkIsolation(fixture, nodes);

    const leader = await nodes.leader();
    const { url } = nodes.all.find((node) => node !== leader)!.server;
    const [a, b, idle] = await Promise.all(["A", "B", "IDLE"].map((name) => Tenant.connect(fixture, url, name)));
    assert.equal(await outcomeOf(a!.connection, "_STAN.raft.test-cluster.who"), "no responders");
    // The requests arrive while no node leads, or at one that is about to stop. None is retried.
    const stopped = leader.server.stop();
    const [ofA, ofB, created] = await Promise.all([
      a!.request("KEPT.a", "again"),
      b!.request("KEPT.a", "again"),
      idle!.api("STREAM.CREATE.NEW", { name: "NEW" }),
    ]);
    await stopped;
    assert.deepEqual([ofA.seq, ofB.seq, codeOf(created)], [2, 2, 0]);
    assert.deepEqual(await eventually(() => b!.payloads("KEPT"), "the messages"), ["of B", "again"]);
    assert.equal((await b!.api("INFO")).storage, 3 * (40 + 41));
  },
);
