/** The choice of a link's handshake, on real sockets. */
import assert from "node:assert/strict";
import type { Connection } from "../../ports/network.ts";
import { systemRandom } from "../../system/random.ts";
import { systemNetwork } from "../../system/network/network.ts";
import { readGreeting } from "./greeting.ts";
import { type Announced, type Authenticated, LinkGuard } from "./link_guard.ts";
import { LinkOffer } from "./link_offer.ts";

const network = systemNetwork();
const ignore = network.newIdentity === undefined;
const withoutTls = { network: { ...network, newIdentity: undefined } };

interface Node {
  readonly guard: LinkGuard;
  readonly announced: Announced;
}

function node(boot: string, options = {}): Node {
  const terms = { clusterId: "test", secret: "", encrypted: true, identity: () => "one" };
  const guard = new LinkGuard({ network, random: systemRandom(), boot: boot.repeat(16), ...terms, ...options });
  return { guard, announced: { boot: boot.repeat(16), offer: LinkOffer.decode(LinkOffer.encode(guard.offered)) } };
}

/** Returns how both ends of the link are protected. Each side expects the other unless `expected` says otherwise. */
async function link(dialler: Node, listener: Node, expected: { dialler?: Node; listener?: Node } = {}) {
  const port = await network.listen({ host: "127.0.0.1", port: 0 });
  const [dialled, accepted] = await Promise.all([
    network.dial(port.address, { timeout: 60_000 }),
    port.accept().then((connection) => connection!),
  ]);
  const accept = async () => {
    const { handshake, boot } = (await readGreeting(accepted))!;
    assert.equal(boot, dialler.announced.boot);
    return await listener.guard.accept(accepted, (expected.dialler ?? dialler).announced, handshake);
  };
  const outcome = async (attempt: Promise<Authenticated | undefined>, raw: Connection) =>
    await attempt.catch(() => undefined) ?? void raw.close();
  const ends = await Promise.all([
    outcome(dialler.guard.dial(dialled, (expected.listener ?? listener).announced), dialled),
    outcome(accept(), accepted),
  ]);
  port.close();
  await Promise.all(ends.map((end) => end?.connection.close()));
  return ends.map((end) => end === undefined ? "refused" : end.connection.tls ? "TLS" : end.seal ? "sealed" : "plain");
}

Deno.test("a link uses TLS if either node requires encryption", { ignore }, async () => {
  const plain = { encrypted: false };
  assert.deepEqual(await link(node("a"), node("b", plain)), ["TLS", "TLS"]);
  assert.deepEqual(await link(node("a", plain), node("b")), ["TLS", "TLS"]);
  assert.deepEqual(await link(node("a", plain), node("b", plain)), ["plain", "plain"]);
});

Deno.test("a link to or from a node without a TLS key is sealed", { ignore }, async () => {
  assert.deepEqual(await link(node("a"), node("b", withoutTls)), ["sealed", "sealed"]);
  assert.deepEqual(await link(node("a", withoutTls), node("b")), ["sealed", "sealed"]);
});

Deno.test("no link with another key than the offered one, or to another cluster", { ignore }, async () => {
  const refused = ["refused", "refused"];
  assert.deepEqual(await link(node("a"), node("b"), { dialler: node("a") }), refused);
  assert.deepEqual(await link(node("a"), node("b"), { listener: node("b") }), refused);
  assert.deepEqual(await link(node("a"), node("b", { identity: () => "two" })), refused);
  assert.deepEqual(await link(node("a", withoutTls), node("b"), { dialler: node("a") }), refused);
});
