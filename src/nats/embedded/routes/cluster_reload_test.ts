import type { Route } from "./route.ts";
import { authority, serverIdentity } from "../../../../tests/support/certificates.ts";
import assert from "node:assert/strict";
import {
  bytes,
  closeAll,
  collect,
  everybodyHearsEverybody,
  meshed,
  routePort,
  startMember,
} from "../../../../tests/support/nats/mesh.ts";
import { effectiveCluster, fixedInCluster } from "./cluster_reload.ts";
import { eventually } from "../../../../tests/support/deadline.ts";
import { joinMesh, peerConnect, peerInfo } from "../../../../tests/support/nats/raw_route_peer.ts";
import type { ClusterOptions } from "../embedded_nats_options.ts";
import type { NatsServer } from "../mod.ts";
import { RawNatsClient } from "../../../../tests/support/nats/raw_nats_client.ts";

const base: ClusterOptions = { name: "c1", host: "127.0.0.1", port: 0 };

Deno.test("a reload changes all cluster options but the address, and cannot remove the name", () => {
  const after: ClusterOptions = { ...base, name: "c2", advertise: "a:1", permissions: { import: { allow: ["x"] } } };
  assert.deepEqual(fixedInCluster({ ...base, noAdvertise: true, tls: { key: "k" } }, after), []);
  assert.deepEqual(effectiveCluster({ ...base, tls: { key: "k" } }, after), after);
  assert.deepEqual(fixedInCluster(base, { host: "::1", port: 1 }), ["cluster name", "cluster host", "cluster port"]);
  assert.deepEqual(effectiveCluster(base, { host: "::1", port: 1 }), base);
  assert.deepEqual([fixedInCluster(undefined, base), fixedInCluster(undefined, undefined)], [["cluster"], []]);
});

function reload(server: NatsServer, cluster: Partial<ClusterOptions>): string[] {
  return server.reload({ ...server.options, cluster: { ...server.options.cluster!, ...cluster } });
}

Deno.test("a reload dials new routes and closes removed ones", async () => {
  const a = await startMember("a", []);
  const b = await startMember("b", []);
  const c = await startMember("c", [routePort(b)]);
  await meshed(b, c);
  const to = (server: NatsServer) => `nats-route://127.0.0.1:${routePort(server)}`;
  assert.deepEqual(reload(a, { routes: [to(b)] }), []);
  await meshed(a, b, c);
  await everybodyHearsEverybody(a, b, c);
  const kept = c.routes.list().find(({ remoteName }) => remoteName === "b")!.id;
  // Repeating the reload changes nothing. A removed route is closed and not dialed again.
  reload(c, { routes: [to(b)], connectRetries: 1 });
  assert.equal(c.routes.list().find(({ remoteName }) => remoteName === "b")!.id, kept);
  reload(a, { routes: [] });
  assert.equal(a.routes.list().some(({ remoteName }) => remoteName === "b"), false);
  await closeAll(b);
  const again = await startMember("b2", []);
  reload(a, { routes: [to(again)] });
  await eventually(() => a.routes.list().some(({ remoteName }) => remoteName === "b2") || undefined, "the new route");
  await closeAll(a, c, again);
});

Deno.test("a reload changes the credentials that dialing servers need", async () => {
  const a = await startMember("a", []);
  const { peer } = await joinMesh(routePort(a), { server_id: "NOLD", server_name: "old" });
  reload(a, { authorization: { user: "u", password: "p" } });
  const late = await RawNatsClient.connect(routePort(a));
  assert.equal(late.info["auth_required"], true);
  assert.equal(await late.ask(peerConnect() + peerInfo()), "-ERR 'Authorization Violation'\r\n");
  const right = await RawNatsClient.connect(routePort(a));
  await right.send(peerConnect({ user: "u", pass: "p" }) + peerInfo());
  await eventually(() => a.routes.list().length === 2 || undefined, "both routes");
  assert.equal(peer.closed, false);
  await Promise.all([peer.close(), late.close(), right.close()]);
  await a.close();
});

Deno.test("a reload applies permissions to all routes, and TLS and the name to new ones", async () => {
  const a = await startMember("a", []);
  const b = await startMember("b", [routePort(a)]);
  await meshed(a, b);
  const reader = b.openBus("reader");
  for (const subject of ["old", "new"]) collect(reader, subject);
  const writer = a.openBus("writer");
  const isHeard = (subject: string) => writer.isHeard?.(bytes(subject));
  await eventually(() => isHeard("old") || undefined, "the interest");
  const tls = { ...serverIdentity, authorities: authority, timeout: 120_000 };
  for (const server of [b, a]) assert.deepEqual(reload(server, { name: "c2", tls }), []);
  assert.equal(a.routes.list().length, 1);
  reload(a, { permissions: { export: { allow: ["new"] } } });
  await eventually(
    () => !isHeard("old") && isHeard("new") && a.routes.list().length === 1 || undefined,
    "the new route",
  );
  assert.deepEqual([a.cluster.name, (a.routes.list()[0] as Route).connection.tls?.version], ["c2", "TLSv1.3"]);
  await closeAll(a, b);
});
