/** Imports and exports: nats-server follows the table, both alone and in a mesh with this server. */
import assert from "node:assert/strict";
import { eventually } from "../../support/deadline.ts";
import { goServer, routed, routeTo, versions } from "../../support/processes/go_mesh.ts";
import { optionsFrom, withConfigured } from "../../support/nats/configured_nats.ts";
import { startEmbedded } from "../../support/nats/embedded_nats.ts";
import { TRIED_MAPPINGS, tryMappings } from "../../support/nats/mapping_trials.ts";
import { quietConnect, RawNatsClient } from "../../support/nats/raw_nats_client.ts";
import { startNatsServer } from "../../support/processes/nats_server.ts";
import { TRIED_ACCOUNTS, tryAccounts } from "../../support/nats/account_trials.ts";

for (const [version, path] of Object.entries(versions)) {
  Deno.test(`imports and exports work the same whichever server serves each account (${version})`, async () => {
    const cluster = { name: "c1", host: "127.0.0.1", port: 0 };
    const ours = await startEmbedded({ ...optionsFrom(TRIED_ACCOUNTS), host: "127.0.0.1", port: 0, cluster });
    const theirs = await goServer(path, "go", { routes: [routeTo(ours)], more: TRIED_ACCOUNTS });
    try {
      await routed(ours, 1);
      const [own, other] = [ours.address.port, theirs.port];
      for (const [senders, listeners] of [[other, other], [own, own], [own, other], [other, own]] as const) {
        const who = `senders at ${senders === own ? "ours" : "theirs"}, listeners at ${
          listeners === own ? "ours" : "theirs"
        }`;
        await tryAccounts({ senders, listeners }, who);
      }
    } finally {
      await ours.close();
      await theirs.stop();
    }
  });
}

for (const [version, path] of Object.entries(versions)) {
  Deno.test(`mappings send the same messages the same way (${version})`, async () => {
    const theirs = await startNatsServer({ path, config: TRIED_MAPPINGS });
    try {
      await tryMappings(theirs.port);
    } finally {
      await theirs.stop();
    }
    await withConfigured(TRIED_MAPPINGS, (ours) => tryMappings(ours.address.port));
  });
}

for (const [version, path] of Object.entries(versions)) {
  Deno.test(`latency is tracked whichever servers the requester and the service use (${version})`, async () => {
    const config = `accounts {
      A { users: [{ user: a, password: a }], exports: [{ service: ask, latency: took }] }
      B { users: [{ user: b, password: b }], imports: [{ service: { account: A, subject: ask }, share: true }] }
    }`;
    const cluster = { name: "c1", host: "127.0.0.1", port: 0 };
    const ours = await startEmbedded({ ...optionsFrom(config), host: "127.0.0.1", port: 0, cluster });
    const theirs = await goServer(path, "go", { routes: [routeTo(ours)], more: config });
    const client = async (port: number, user: string, subject: string) => {
      const connected = await RawNatsClient.connect(port);
      await connected.ask(
        `${quietConnect({ user, pass: user, headers: true, no_responders: true })}SUB ${subject} 1\r\n`,
      );
      return connected;
    };
    try {
      await routed(ours, 1);
      const ports = [ours.address.port, theirs.port] as const;
      for (const [near, far] of [ports, ports.toReversed()] as [number, number][]) {
        const all = [
          await client(near, "b", "in"),
          await client(near, "a", "took"),
          await client(far, "a", "ask"),
        ] as const;
        const [asker, listener, service] = all;
        await eventually(async () => {
          await asker.ask("PUB ask in 0\r\n\r\n");
          return service.received.includes("_R_") || undefined;
        }, "a request");
        const reply = /_R_\S+/.exec(service.received)![0];
        await service.ask(`PUB ${reply} 1\r\n1\r\n`);
        const report = await listener.until((heard) => heard.includes('"status":200'));
        const { requestor, responder } = JSON.parse(/\r\n(\{.*"status":200.*\})\r\n/.exec(report)![1]!);
        assert.deepEqual([requestor.user, responder.user], ["b", "a"], `asked at ${near}, answered at ${far}`);
        await Promise.all(all.map((each) => each.close()));
      }
    } finally {
      await ours.close();
      await theirs.stop();
    }
  });
}
