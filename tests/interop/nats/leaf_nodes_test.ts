/** Leaf connections between this project's NATS server and real ones, each as hub and as leaf. */
import assert from "node:assert/strict";
import { eventually } from "../../support/deadline.ts";
import { startEmbedded, withEmbedded } from "../../support/nats/embedded_nats.ts";
import { connectBus } from "../../../src/nats/client/mod.ts";
import { goServer, ports, routed, routeTo, talks, versions } from "../../support/processes/go_mesh.ts";
import { busesHearEachOther, bytes, closeAll, collect, responds, serve, startMember } from "../../support/nats/mesh.ts";
import { authority, certificatePath, clientIdentity, serverIdentity } from "../../support/certificates.ts";
import { makeCredentials, makeUserKey } from "../../support/nats/nats_credentials.ts";
import { scenario } from "../../support/scenario.ts";
import { hubOptions, leafed, leafOptions, leafPort } from "../../support/nats/leaves.ts";
import { startNatsServer } from "../../support/processes/nats_server.ts";
import { freePort } from "../../support/ports.ts";

for (const [version, path] of Object.entries(versions)) {
  Deno.test(`nats-server (${version}) is a leaf of ours, is killed, and comes back`, async () => {
    await withEmbedded(hubOptions(), async (hub) => {
      const config = `server_name: edge\nleafnodes { reconnect: 1, remotes: [{ url: "nats://127.0.0.1:${
        leafPort(hub)
      }" }] }`;
      for (let round = 0; round < 2; round++) {
        const leaf = await startNatsServer({ path, config });
        try {
          await leafed(hub);
          await talks(hub, leaf);
          assert.equal(hub.leaves.list()[0]!.remoteName, "edge");
        } finally {
          await leaf.stop();
        }
        await leafed(hub, 0);
      }
    });
  });

  Deno.test(`ours is a leaf of nats-server (${version}), which is killed, and comes back`, async () => {
    const port = freePort();
    const start = () => startNatsServer({ path, config: `leafnodes { host: 127.0.0.1, port: ${port} }` });
    let hub = await start();
    const leaf = await startEmbedded(leafOptions(port));
    try {
      await leafed(leaf);
      await talks(leaf, hub);
      await hub.stop();
      await leafed(leaf, 0);
      hub = await start();
      await leafed(leaf);
      await talks(leaf, hub);
    } finally {
      await Promise.all([leaf.close(), hub.stop()]);
    }
  });

  Deno.test(`a nats-server leaf and ours exchange messages through a nats-server hub (${version})`, async () => {
    const port = freePort();
    const hub = await startNatsServer({ path, config: `leafnodes { host: 127.0.0.1, port: ${port} }` });
    const config = `leafnodes { remotes: [{ url: "nats://127.0.0.1:${port}" }] }`;
    const [other, leaf] = await Promise.all([startNatsServer({ path, config }), startEmbedded(leafOptions(port))]);
    try {
      await eventually(() => leaf.leaves.list().length === 1 || undefined, "the hub");
      await talks(leaf, other);
    } finally {
      await Promise.all([leaf.close(), other.stop(), hub.stop()]);
    }
  });

  Deno.test(`our cluster and a nats-server (${version}) cluster, as hub and leaf, deliver once`, async () => {
    const [officePort, shopPort, realLeafPort] = [freePort(), freePort(), freePort()];
    const office = await startMember("office1", [], { name: "office", port: officePort }, hubOptions());
    const realOffice = await goServer(path, "office2", {
      ...{ block: "name: office", routes: [routeTo(office)] },
      more: `leafnodes { host: 127.0.0.1, port: ${realLeafPort} }`,
    });
    const shop = await startMember("shop1", [], { name: "shop", port: shopPort }, leafOptions(realLeafPort));
    const realShop = await goServer(path, "shop2", {
      ...{ block: "name: shop", routes: [routeTo(shop)] },
      more: `leafnodes { remotes: [{ url: "nats://127.0.0.1:${leafPort(office)}" }] }`,
    });
    const real = await Promise.all(
      [realOffice, realShop].map(({ port }) =>
        connectBus({ servers: [`nats://127.0.0.1:${port}`], name: "probe" }, ports)
      ),
    );
    try {
      await Promise.all([leafed(office), leafed(shop), routed(office, 1), routed(shop, 1)]);
      await busesHearEachOther([office.openBus("probe"), shop.openBus("probe"), ...real]);
    } finally {
      for (const bus of real) await bus.close();
      await Promise.all([closeAll(office, shop), realOffice.stop(), realShop.stop()]);
    }
  });

  Deno.test(`with TLS and certificates on both sides, ours and nats-server (${version}) are hub and leaf`, async () => {
    const paths = (name: string) =>
      `cert_file: "${certificatePath(`${name}.pem`)}", key_file: "${certificatePath(`${name}.key`)}"`;
    const trust = `ca_file: "${certificatePath("authority.pem")}"`;
    const tls = { ...serverIdentity, authorities: authority, verify: true };
    await withEmbedded(hubOptions({ tls }), async (hub) => {
      const remote = `{ url: "tls://localhost:${leafPort(hub)}", tls { ${paths("client")}, ${trust} } }`;
      const leaf = await startNatsServer({ path, config: `leafnodes { remotes: [${remote}] }` });
      await leafed(hub);
      await talks(hub, leaf).finally(() => leaf.stop());
    });
    const port = freePort();
    const config = `leafnodes { host: 127.0.0.1, port: ${port}, tls { ${paths("server")}, ${trust}, verify: true } }`;
    const hub = await startNatsServer({ path, config });
    const own = { ...clientIdentity, authorities: authority };
    const leaf = await startEmbedded(leafOptions(port, { urls: [`nats-leaf://localhost:${port}`], tls: own }));
    await leafed(leaf);
    await talks(leaf, hub).finally(() => Promise.all([leaf.close(), hub.stop()]));
  });

  scenario(
    `a server logs in to nats-server (${version}) by credentials, by a key and by a user of an account`,
    async (fixture) => {
      const { seed, publicKey } = makeUserKey();
      const { config: operator, credentials } = makeCredentials();
      Deno.writeTextFileSync(`${fixture.folder}/user.creds`, credentials);
      const cases: readonly (readonly [config: string, url: string, remote: string])[] = [
        [operator, "", "creds: user.creds"],
        [`accounts { A { users: [{ nkey: ${publicKey} }] } }`, "", `seed: ${seed}`],
        ['accounts { A { users: [{ user: u, password: "p:p" }] } }', "u:p%3Ap@", "account: B"],
      ];
      for (const [config, login, remote] of cases) {
        const port = freePort();
        const hub = await startNatsServer({
          path,
          config: `${config}\nleafnodes { host: 127.0.0.1, port: ${port} }\nhttp: 127.0.0.1:-1`,
        });
        fixture.finally(() => hub.stop());
        const url = `nats-leaf://${login}127.0.0.1:${port}`;
        const own =
          `accounts { B { users: [{ user: b, password: b }] } }\nleafnodes { remotes: [{ url: "${url}", ${remote} }] }`;
        Deno.writeTextFileSync(
          `${fixture.folder}/leaf.conf`,
          `${own}\nstreaming { id: shop, username: b, password: b }`,
        );
        const { server } = await fixture.server(["-c", "leaf.conf"]);
        const page = async () =>
          (await (await fetch(`http://127.0.0.1:${hub.monitorPort}/leafz`)).json()).leafs?.[0]?.account as
            | string
            | undefined;
        const account = await eventually(page, `the leaf with ${remote}`);
        assert.match(account, config === operator ? /^A[A-Z0-9]{55}$/ : /^A$/);
        await server.kill();
      }
    },
  );

  Deno.test(`a leaf of nats-server (${version}) obeys its user's permissions and its own deny lists`, async () => {
    const port = freePort();
    const permissions = '{ publish: { allow: ["up.>", "_INBOX.>"] }, subscribe: { allow: ["down.>", "_INBOX.>"] } }';
    const user = `{ user: u, password: p, permissions: ${permissions} }`;
    const config = `accounts { A { users: [${user}, { user: all, password: p }] } }
      leafnodes { host: 127.0.0.1, port: ${port} }`;
    const hub = await startNatsServer({ path, config });
    const remote = { urls: [`nats-leaf://u:p@127.0.0.1:${port}`], denyExports: ["up.own"], denyImports: ["down.own"] };
    const leaf = await startEmbedded(leafOptions(port, remote));
    const there = await connectBus({ servers: [`nats://all:p@127.0.0.1:${hub.port}`], name: "there" }, ports);
    const here = leaf.openBus("here");
    try {
      await leafed(leaf);
      const [above, below] = [collect(there, ">"), collect(here, ">")];
      serve(there, "up.service", "yes");
      await responds(here, "up.service");
      for (const subject of ["up.own", "other", "up.a"]) here.publish(bytes(subject), bytes(subject));
      for (const subject of ["down.own", "other", "down.a"]) there.publish(bytes(subject), bytes(subject));
      await responds(here, "up.service");
      await eventually(() => below.includes("down.a") || undefined, "a message from above");
      const crossed = (texts: string[], way: string) =>
        texts.filter((text) => /^(up|down|other)/.test(text) && text.startsWith(way));
      assert.deepEqual([crossed(above, "up"), crossed(below, "down")], [["up.a"], ["down.a"]]);
      assert.deepEqual([crossed(above, "other").length, crossed(below, "other").length], [1, 1]);
      assert.equal(leaf.leaves.list().length, 1);
    } finally {
      await there.close();
      await Promise.all([leaf.close(), hub.stop()]);
    }
  });
}
