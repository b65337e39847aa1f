import assert from "node:assert/strict";
import { optionsFrom } from "../../../../tests/support/nats/configured_nats.ts";
import { withEmbedded } from "../../../../tests/support/nats/embedded_nats.ts";
import { hubOptions, leafPort } from "../../../../tests/support/nats/leaves.ts";
import { quietConnect, RawNatsClient } from "../../../../tests/support/nats/raw_nats_client.ts";

const NEXT = "CONSUMER.MSG.NEXT.S.C";
const IMPORT = `{ service: { account: JS, subject: "$JS.API.CONSUMER.MSG.NEXT.*.*" } }`;
const EXPLICIT = `{ service: { account: JS, subject: "$JS.API.${NEXT}" }, to: "$JS.hub.API.${NEXT}" }`;

for (const [name, imports] of [["an import", IMPORT], ["an import and its alias", `${IMPORT}, ${EXPLICIT}`]]) {
  Deno.test(`a leaf node's pull by domain passes ${name} once, and gets its whole batch`, async () => {
    const options = optionsFrom(`jetstream { domain: hub }
      accounts {
        JS: { users: [{ user: js, password: p }], exports: [{ service: "$JS.API.>", response: stream }] }
        A: { users: [{ user: a, password: p }], imports: [${imports}] }
      }`);
    const hub = { ...options, ...hubOptions({ authorization: options.authorization ?? {} }), port: 0 };
    await withEmbedded({ ...hub, host: "127.0.0.1" }, async (server) => {
      const service = await RawNatsClient.connect(server.address.port);
      await service.ask(`${quietConnect({ user: "js", pass: "p" })}SUB $JS.API.> 1\r\n`);
      const leaf = await RawNatsClient.connect(leafPort(server));
      await leaf.send(`CONNECT {"user":"a","pass":"p","name":"edge"}\r\n`);
      await leaf.until((text) => text.includes("LS+ $JS.hub.API.CONSUMER.MSG.NEXT."));
      await leaf.ask(`LS+ inbox\r\nLMSG $JS.hub.API.${NEXT} inbox 1\r\n2\r\n`);
      const requests = [...(await service.ask("")).matchAll(/^MSG (\S+) 1 (\S+)/gm)];
      assert.deepEqual(requests.map(([, subject]) => subject), [`$JS.API.${NEXT}`]);
      await service.ask(`PUB ${requests[0]?.[2]} 1\r\nx\r\n`.repeat(2));
      assert.equal((await leaf.ask("")).match(/^LMSG inbox /gm)?.length, 2);
    });
  });
}
