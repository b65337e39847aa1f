/** Names outside ASCII that become part of a subject or of a protocol line. */
import assert from "node:assert/strict";
import { optionsFrom, withConfigured } from "../../../tests/support/nats/configured_nats.ts";
import { hubOptions, leafPort } from "../../../tests/support/nats/leaves.ts";
import { routePort, startMember } from "../../../tests/support/nats/mesh.ts";
import { quietConnect, RawNatsClient } from "../../../tests/support/nats/raw_nats_client.ts";
import { joinMesh } from "../../../tests/support/nats/raw_route_peer.ts";
import { utf8 } from "../wire/frames.ts";
import type { NatsServer } from "./mod.ts";

async function open({ address }: NatsServer, user: string, lines = ""): Promise<RawNatsClient> {
  const client = await RawNatsClient.connect(address.port);
  await client.ask(quietConnect({ user, pass: "p" }) + utf8(lines));
  return client;
}

Deno.test("a route names an account in UTF-8, and in Latin-1 where release 1.4.0 expects that", async () => {
  // The low byte of Ł is that of A.
  const { accounts = [], authorization = {} } = optionsFrom(`accounts {
    "Ł": { users: [{ user: l, password: p }] }
    "Büro": { users: [{ user: b, password: p }] }
  }`);
  const server = await startMember("a", [], {}, { accounts, authorization });
  const peers = [[{}, utf8("Büro")], [{ go: "deno" }, "B\xfcro"]] as const;
  for (const [info, office] of peers) {
    const { peer } = await joinMesh(routePort(server), info);
    for (const [user, name] of [["l", utf8("Ł")], ["b", office]] as const) {
      await peer.ask(`RS+ ${name} out\r\n`);
      const client = await open(server, user, `SUB in${user} 1\r\nPUB out 0\r\n\r\n`);
      assert.equal(
        await peer.ask(`RMSG ${name} in${user} 0\r\n\r\n`),
        `RS+ ${name} in${user}\r\nRMSG ${name} out 0\r\n\r\n`,
      );
      assert.equal(await client.ask("UNSUB 1\r\n"), `MSG in${user} 1 0\r\n\r\n`);
      assert.equal(await peer.ask(""), `RS- ${name} in${user}\r\n`);
    }
  }
  await server.close();
});

Deno.test("the name of a leaf node's cluster stays one field of a route's line", async () => {
  const server = await startMember("a", [], {}, hubOptions());
  const { peer } = await joinMesh(routePort(server), { lnoc: true, lnocu: true });
  const leaf = await RawNatsClient.connect(leafPort(server));
  // The low bytes of Ġ and Ċ are a space and a line feed.
  const cluster = "xĠyĊz";
  await leaf.ask(utf8(`CONNECT ${JSON.stringify({ name: "edge", cluster })}\r\nLS+ news\r\n`));
  assert.equal(await peer.ask(""), utf8(`LS+ ${cluster} $G news\r\n`));
  await server.close();
});

Deno.test("a denied request is denied by way of a domain outside ASCII too", async () => {
  const config = `jetstream { domain: "süd" }
    authorization { users: [{ user: a, password: p, permissions: { publish: { deny: "$JS.API.STREAM.DELETE.*" } } }] }`;
  await withConfigured(config, async (server) => {
    const client = await open(server, "a");
    assert.match(await client.ask(utf8("PUB $JS.süd.API.STREAM.DELETE.S 0\r\n\r\n")), /Permissions Violation/);
  });
});

Deno.test("system events, system requests and latency reports have subjects in UTF-8", async () => {
  const config = `accounts {
    SYS: { users: [{ user: sys, password: p }] }
    S: { users: [{ user: s, password: p }], exports: [{ service: svc, latency: { subject: "dauer.東" } }] }
    "東": { users: [{ user: a, password: p }], imports: [{ service: { account: S, subject: svc } }] }
  }
  system_account: SYS`;
  await withConfigured(config, async (server) => {
    const service = await open(server, "s", "SUB dauer.東 1\r\n");
    const system = await open(server, "sys", "SUB $SYS.ACCOUNT.東.CONNECT 1\r\nSUB inbox 2\r\n");
    await open(server, "a", "PUB svc 0\r\n\r\n");
    assert.match(await service.ask(""), /service_latency/);
    assert.match(await system.ask(""), /client_connect/);
    assert.match(await system.ask(utf8("PUB $SYS.REQ.ACCOUNT.東.CONNS inbox 0\r\n\r\n")), /"conns":1/);
  });
});
