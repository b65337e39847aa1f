/** Users with JWTs: nats-server admits the same users as this server, with the same permissions. */
import { createAccount } from "@nats-io/nkeys";
import { optionsFrom, withConfigured } from "../../support/nats/configured_nats.ts";
import { eventually } from "../../support/deadline.ts";
import { startEmbedded } from "../../support/nats/embedded_nats.ts";
import { goServer, routed, routeTo, versions } from "../../support/processes/go_mesh.ts";
import { connectAs, Operator } from "../../support/nats/operator.ts";
import { startNatsServer } from "../../support/processes/nats_server.ts";
import { TRIED_OPERATOR, tryUsers } from "../../support/nats/user_trials.ts";

for (const [version, path] of Object.entries(versions)) {
  Deno.test(`JWT users have the same permissions on both servers (${version})`, async () => {
    const theirs = await startNatsServer({ path, config: TRIED_OPERATOR });
    try {
      await tryUsers(theirs.port);
    } finally {
      await theirs.stop();
    }
    await withConfigured(TRIED_OPERATOR, (ours) => tryUsers(ours.address.port));
  });
}

for (const [version, path] of Object.entries(versions)) {
  Deno.test(`servers of both kinds exchange accounts, and both reply in the system account (${version})`, async () => {
    const [operator, first, second] = [new Operator(), createAccount(), createAccount()];
    const folder = await Deno.makeTempDir();
    const config = (dir: string) =>
      operator.config([], `resolver { type: full, dir: "${folder}/${dir}", timeout: "1s" }`);
    const ours = await startEmbedded({
      ...{ ...optionsFrom(config("ours")), host: "127.0.0.1", port: 0, serverName: "ours" },
      cluster: { name: "c1", host: "127.0.0.1", port: 0 },
    });
    await Deno.mkdir(`${folder}/theirs`);
    const theirs = await goServer(path, "theirs", { routes: [routeTo(ours)], more: config("theirs") });
    try {
      await routed(ours, 1);
      for (
        const [here, there, account] of [[ours.address.port, theirs.port, first], [
          theirs.port,
          ours.address.port,
          second,
        ]] as const
      ) {
        const system = await connectAs(here, operator.systemAccount);
        await system.ask("SUB in 1\r\n");
        await eventually(async () => {
          const heard = await system.ask("PUB $SYS.REQ.SERVER.PING in 0\r\n\r\n");
          await new Promise((resolve) => setTimeout(resolve, 50));
          const names = [...(heard + await system.ask("")).matchAll(/"server":\{"name":"(\w+)"/g)].map(([, name]) =>
            name
          );
          return names.sort().join() === "ours,theirs" || undefined;
        }, "both servers' answers");
        const jwt = operator.account(account);
        await system.ask(`PUB $SYS.REQ.ACCOUNT.${account.getPublicKey()}.CLAIMS.UPDATE ${jwt.length}\r\n${jwt}\r\n`);
        for (const port of [here, there]) {
          await eventually(async () => {
            const client = await connectAs(port, account);
            await client.close();
            return client.heard === "" || undefined;
          }, "the account");
        }
        await system.close();
      }
      // Interest propagates in accounts that are known only from their JWTs.
      const [here, there] = [await connectAs(ours.address.port, first), await connectAs(theirs.port, first)];
      for (const [listener, publisher] of [[here, there], [there, here]] as const) {
        await listener.ask("SUB a 1\r\n");
        while (!listener.received.includes("MSG a 1")) await publisher.ask("PUB a 0\r\n\r\n");
        await listener.ask("UNSUB 1\r\n");
      }
      await Promise.all([here.close(), there.close()]);
    } finally {
      await ours.close();
      await theirs.stop();
      await Deno.remove(folder, { recursive: true });
    }
  });
}
