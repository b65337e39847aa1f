/** Default domains and the isolation of interest. */
import assert from "node:assert/strict";
import { optionsFrom } from "../../../../tests/support/nats/configured_nats.ts";
import { withEmbedded } from "../../../../tests/support/nats/embedded_nats.ts";
import { hubOptions, leafPort } from "../../../../tests/support/nats/leaves.ts";
import { quietConnect, RawNatsClient } from "../../../../tests/support/nats/raw_nats_client.ts";
import type { NatsServer } from "../mod.ts";

async function openLeaf(hub: NatsServer, name: string, lines = "", more: object = {}): Promise<RawNatsClient> {
  const leaf = await RawNatsClient.connect(leafPort(hub));
  await leaf.ask(`CONNECT ${JSON.stringify({ name, ...more })}\r\n${lines}`);
  return leaf;
}

Deno.test("the JetStream requests of an account go to its default domain, within the user's permissions", async () => {
  const outcomes = [
    ['"$G": edge', ["$JS.edge.API.INFO", "$JS.edge.API.$KV.B.open"]],
    ['"$G": ""', ["$JS.API.INFO", "$KV.B.open"]],
    ["", []],
  ] as const;
  for (const [entry, expected] of outcomes) {
    const options = optionsFrom(`default_js_domain { ${entry} }
      authorization { users: [{ user: a, password: p, permissions: { publish: {
        allow: ["$JS.API.>", "$KV.>"], deny: ["$JS.API.STREAM.DELETE.*", "$KV.B.secret"]
      } } }] }`);
    await withEmbedded({ ...options, ...hubOptions(), host: "127.0.0.1", port: 0 }, async (hub) => {
      const leaf = await openLeaf(hub, "edge", "LS+ >\r\n");
      const client = await RawNatsClient.connect(hub.address.port);
      const subjects = ["$JS.API.INFO", "$JS.API.STREAM.DELETE.S", "$KV.B.open", "$KV.B.secret"];
      await client.ask(quietConnect({ user: "a", pass: "p" }) + subjects.map((to) => `PUB ${to} 0\r\n\r\n`).join(""));
      assert.deepEqual([...(await leaf.ask("")).matchAll(/^LMSG (\S+)/gm)].map(([, to]) => to), expected, entry);
    });
  }
});

Deno.test("an isolated leaf node learns the hub's interest, but not that of other leaf nodes", async () => {
  for (const [isolates, isolate] of [[false, false], [true, false], [false, true]] as const) {
    await withEmbedded(hubOptions({ isolates }), async (hub) => {
      const leaf = await openLeaf(hub, "one", "", { isolate });
      await openLeaf(hub, "other", "LS+ far\r\n");
      hub.openBus("near").subscribe("near", () => {});
      const announced = [...(await leaf.ask("")).matchAll(/^LS\+ (\w+)/gm)].map(([, subject]) => subject);
      assert.deepEqual(announced, isolates || isolate ? ["near"] : ["far", "near"]);
    });
  }
});
