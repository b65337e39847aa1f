import assert from "node:assert/strict";
import { eventually } from "../../../../tests/support/deadline.ts";
import { startEmbedded, withEmbedded } from "../../../../tests/support/nats/embedded_nats.ts";
import { hubOptions, leafed, leafOptions, leafPort } from "../../../../tests/support/nats/leaves.ts";
import {
  bytes,
  closeAll,
  collect,
  everybodyHearsEverybody,
  meshed,
  responds,
  routePort,
  serve,
  startMember,
} from "../../../../tests/support/nats/mesh.ts";
import type { EmbeddedNatsOptions, NatsServer } from "../mod.ts";

/** Runs a test with a connected hub and leaf node. */
async function withLeaf(
  test: (hub: NatsServer, leaf: NatsServer) => Promise<void>,
  { hub = hubOptions(), leaf = {} }: { hub?: Partial<EmbeddedNatsOptions>; leaf?: Partial<EmbeddedNatsOptions> } = {},
): Promise<void> {
  await withEmbedded(hub, async (hubServer) => {
    await withEmbedded({ ...leafOptions(leafPort(hubServer)), ...leaf }, async (leafServer) => {
      await Promise.all([leafed(hubServer), leafed(leafServer)]);
      await test(hubServer, leafServer);
    });
  });
}

Deno.test("a hub and its leaf node exchange messages and requests exactly once", async () => {
  await withLeaf(async (hub, leaf) => {
    const [above, below] = [hub.openBus("above"), leaf.openBus("below")];
    const [heardAbove, heardBelow] = [collect(above, "news.*"), collect(below, "news.*")];
    serve(above, "service.above", "here");
    serve(below, "service.below", "here");
    await responds(below, "service.above");
    await responds(above, "service.below");
    above.publish(bytes("news.a"), bytes("from above"));
    below.publish(bytes("news.b"), bytes("from below"));
    await responds(above, "service.below");
    await responds(below, "service.above");
    await eventually(() => heardAbove.length + heardBelow.length >= 4 || undefined, "the news");
    assert.deepEqual([heardAbove.sort(), heardBelow.sort()], [["from above", "from below"], [
      "from above",
      "from below",
    ]]);
  });
});

Deno.test("a request without responders fails at once across a leaf connection", async () => {
  await withLeaf(async (hub, leaf) => {
    const [above, below] = [hub.openBus("above"), leaf.openBus("below")];
    const service = serve(below, "service", "here");
    await responds(above, "service");
    service.unsubscribe();
    await eventually(async () => {
      const response = await above.request("service", bytes("?"), 200);
      return response.kind === "no responders" || undefined;
    }, "the end of the interest");
  });
});

Deno.test("two clusters joined as hub and leaf get every message once, whichever members are connected", async () => {
  const offices = await Promise.all(
    [1, 2].map((each) => startMember(`office${each}`, [], { name: "office" }, hubOptions())),
  );
  const [office1, office2] = offices as [NatsServer, NatsServer];
  const joined = await startMember(
    "office3",
    [routePort(office1), routePort(office2)],
    { name: "office" },
    hubOptions(),
  );
  await meshed(office1, office2, joined);
  const shop1 = await startMember("shop1", [], { name: "shop" }, leafOptions(leafPort(office1)));
  const shop2 = await startMember("shop2", [routePort(shop1)], { name: "shop" }, leafOptions(leafPort(office2)));
  const servers = [office1, office2, joined, shop1, shop2];
  try {
    await Promise.all([leafed(shop1), leafed(shop2), meshed(shop1, shop2)]);
    await everybodyHearsEverybody(...servers);
  } finally {
    await closeAll(...servers);
  }
});

Deno.test("members of a cluster without a configured name get each message once, however late they agree on a name", async () => {
  const office = await startEmbedded(hubOptions());
  const start = (name: string, routes: readonly number[]) => {
    const urls = routes.map((port) => `nats-route://127.0.0.1:${port}`);
    const cluster = { host: "127.0.0.1", port: 0, routes: urls };
    return startEmbedded({ serverName: name, cluster, ...leafOptions(leafPort(office)) });
  };
  const [shop1, shop2] = await Promise.all([start("shop1", []), start("shop2", [])]);
  try {
    await leafed(office, 2);
    const shop3 = await start("shop3", [routePort(shop1), routePort(shop2)]);
    try {
      await meshed(shop1, shop2, shop3);
      const isCommitted = () =>
        new Set(office.leaves.list().map((leaf) => (leaf as { leafCluster?: string }).leafCluster));
      await eventually(() => office.leaves.list().length === 3 && isCommitted().size === 1 || undefined, "one name");
      await everybodyHearsEverybody(office, shop1, shop2, shop3);
    } finally {
      await shop3.close();
    }
  } finally {
    await closeAll(office, shop1, shop2);
  }
});

Deno.test("a leaf node fails over to another server of its hub's cluster", async () => {
  const office1 = await startMember("office1", [], {}, hubOptions());
  const office2 = await startMember("office2", [routePort(office1)], {}, hubOptions());
  const shop = await startEmbedded(leafOptions(leafPort(office1)));
  try {
    await Promise.all([leafed(shop), meshed(office1, office2)]);
    await office1.close();
    await leafed(office2);
    await everybodyHearsEverybody(office2, shop);
  } finally {
    await closeAll(office2, shop, office1);
  }
});

Deno.test("a message too large for the hub is dropped without affecting the connection or later messages", async () => {
  await withLeaf(async (hub, leaf) => {
    const [above, below] = [hub.openBus("above"), leaf.openBus("below")];
    const heard = collect(above, "news");
    serve(above, "service", "here");
    await responds(below, "service");
    const before = leaf.leaves.list()[0]!.id;
    for (const text of ["x".repeat(101), "small"]) below.publish(bytes("news"), bytes(text));
    await eventually(() => heard.length > 0 || undefined, "the news");
    assert.deepEqual([heard, leaf.leaves.list()[0]!.id], [["small"], before]);
  }, { hub: { ...hubOptions(), maxPayload: 100 } });
});

Deno.test("a hub enforces an account's limit on leaf nodes", async () => {
  const accounts = [{ name: "A", maxLeafNodes: 1 }];
  await withEmbedded({ ...hubOptions({ account: "A" }), accounts }, async (hub) => {
    const [first, second] = await Promise.all(
      [1, 2].map((each) => startEmbedded({ ...leafOptions(leafPort(hub)), serverName: `shop${each}` })),
    ) as [NatsServer, NatsServer];
    await leafed(hub);
    const inside = await eventually(() => [first, second].find(({ leaves }) => leaves.list().length === 1), "a leaf");
    const outside = inside === first ? second : first;
    assert.equal(outside.leaves.list().length, 0);
    await inside.close();
    await leafed(outside);
    await outside.close();
  });
});

Deno.test("a server that stops closes its unauthenticated connections, on either side", async () => {
  const silent = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const leaf = await startEmbedded(leafOptions((silent.addr as Deno.NetAddr).port));
  const dialed = await silent.accept();
  await leaf.close();
  assert.equal(await dialed.read(new Uint8Array(1)), null);
  dialed.close();
  silent.close();
  const hub = await startEmbedded(hubOptions());
  const outsider = await Deno.connect({ port: leafPort(hub) });
  // INFO has come.
  assert.ok(await outsider.read(new Uint8Array(4_096)));
  await hub.close();
  assert.equal(await outsider.read(new Uint8Array(1)), null);
  outsider.close();
});

Deno.test("a hub asks its leaf node for the sources of its mappings, also after a reload", async () => {
  const mapping = (subject: string) => ({
    ...hubOptions(),
    accounts: [{ name: "$G", mappings: [{ subject, destinations: [{ subject: "to", weight: 100, cluster: "" }] }] }],
  });
  await withLeaf(async (hub, leaf) => {
    serve(hub.openBus("above"), "to", "here");
    const below = leaf.openBus("below");
    await responds(below, "old");
    hub.reload({ ...hub.options, accounts: mapping("new").accounts });
    await responds(below, "new");
    const isWanted = () => leaf.leaves.list()[0]?.interests.some(({ subject }) => subject === "old");
    await eventually(() => isWanted() === false || undefined, "the end of the old interest");
  }, { hub: mapping("old") });
});

Deno.test("two accounts of a leaf node can be bound to one account of a hub", async () => {
  await withEmbedded(hubOptions(), async (hub) => {
    const remotes = ["A", "B"].flatMap((account) => leafOptions(leafPort(hub), { account }).leafNodes?.remotes ?? []);
    await withEmbedded({ accounts: [{ name: "A" }, { name: "B" }], leafNodes: { remotes } }, async (leaf) => {
      await Promise.all([leafed(hub, 2), leafed(leaf, 2)]);
      assert.deepEqual(leaf.leaves.list().map(({ accountName }) => accountName).sort(), ["A", "B"]);
    });
  });
});
