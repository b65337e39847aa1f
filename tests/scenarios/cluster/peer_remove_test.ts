/** The JetStream requests of the system account in a cluster, as `nats server cluster` sends them. */
import assert from "node:assert/strict";
import { connect } from "@nats-io/transport-node";
import { eventually, TEST_TIMEOUT } from "../../support/deadline.ts";
import { JetStreamHosts } from "../../support/processes/jetstream_hosts.ts";
import { scenario } from "../../support/scenario.ts";
import type { Json } from "../jetstream_api/virtual_jetstream.ts";

const SYSTEM = 'accounts { SYS { users: [{ user: sys, password: p }] } }\nsystem_account: SYS\nserver_tags: ["az.1"]\n';

scenario("the system account moves the leader and removes a node, unless that costs the quorum", async (fixture) => {
  const hosts = new JetStreamHosts(fixture, SYSTEM);
  const first = await hosts.leader();
  const system = await connect({ servers: first.url, user: "sys", pass: "p" });
  fixture.finally(() => system.close());
  const ask = async (subject: string, request: object): Promise<Json> =>
    (await system.request(subject, JSON.stringify(request), { timeout: TEST_TIMEOUT })).json();
  const cluster = async (): Promise<Json> => await (await fetch(`${first.monitorUrl}/streaming/clusterz`)).json();
  const voters = async () => (await cluster()).members.filter(({ voter }: Json) => voter).map(({ id }: Json) => id);
  await eventually(async () => (await voters()).length === 3 || undefined, "three voters");
  const stepDown = (...tags: string[]) => ask("$JS.API.META.LEADER.STEPDOWN", { placement: { tags } });
  assert.equal((await stepDown("az.1", "ssd")).error.err_code, 10005);
  const elections: Json[] = [];
  system.subscribe("$JS.EVENT.ADVISORY.DOMAIN.LEADER_ELECTED", {
    callback: (_, each) => void elections.push(each.json()),
  });
  await eventually(async () => (await stepDown("AZ.1")).success, "a step-down");
  assert.equal((await eventually(() => elections[0], "the advisory")).replicas.length, 2);
  const leader = await hosts.leader();
  const { node_id: own, leader: leading } = await cluster();
  assert.notEqual(leading, own);
  const [lost] = (await voters()).filter((id: string) => id !== own && id !== leading);
  await hosts.all.find((host) => host !== first && host !== leader)!.process.kill();
  const silent = async () => (await ask("$SYS.REQ.SERVER.PING.JSZ", { leader_only: true })).data.meta_cluster.replicas;
  await eventually(async () => (await silent()).some(({ offline }: Json) => offline) || undefined, "the loss");

  const remove = (request: object) => ask("$JS.API.SERVER.REMOVE", request);
  assert.equal((await remove({})).error.err_code, 10003);
  assert.equal((await remove({ peer: 1 })).error.err_code, 10025);
  assert.equal((await remove({ peer: "nobody" })).error.err_code, 10044);
  assert.equal((await remove({ peer: own })).error.err_code, 10041);
  const advisories = system.subscribe("$JS.EVENT.ADVISORY.SERVER.REMOVED", { max: 1 });
  assert.equal((await remove({ peer: own, peer_id: lost })).success, true);
  for await (const advisory of advisories) assert.equal(advisory.json<Json>().server, lost);
  await eventually(async () => !(await voters()).includes(lost) || undefined, "the new membership");
});
