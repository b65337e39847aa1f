import type { ByteText } from "../../../protocol/bytes/byte_text.ts";
import { utf8 } from "../../wire/frames.ts";
import assert from "node:assert/strict";
import { RemoteInterest } from "../subjects/mod.ts";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import { Message } from "../messages/message.ts";
import { Account } from "./account.ts";
import { Delivery } from "./delivery.ts";
import type { Relation, ServerLink } from "./server_link.ts";

class Link implements ServerLink {
  readonly closed = false;
  /** The received messages, each with its queue groups. */
  readonly got: string[] = [];

  readonly leafCluster: ByteText;

  constructor(readonly relation: Relation, leafCluster = "") {
    this.leafCluster = utf8(leafCluster);
  }

  permits(): boolean {
    return true;
  }

  send(_account: string, _message: Message, queues: readonly string[]): boolean {
    this.got.push(queues.join("+"));
    return true;
  }

  take(): string[] {
    return this.got.splice(0);
  }
}

function options(link: Link, queue?: string, weight = 1) {
  const far = { isFar: link.relation !== "member", leafCluster: link.leafCluster };
  return new RemoteInterest<ServerLink>(link, utf8("x"), queue === undefined ? undefined : utf8(queue), weight, far);
}

function fixture() {
  const delivery = new Delivery(new SeededRandom(1));
  const told: string[] = [];
  const account = new Account("A", (_account, { queue, leafCluster, count }) => {
    told.push(`${leafCluster}${queue ?? "-"} ${count}`);
  });
  const interested = () => account.cache.find(new Uint8Array([120]), 0, 1);
  const from = (link: Link | undefined, queues: string[] = []) =>
    link === undefined
      ? delivery.fromClient("A", interested(), new Message())
      : delivery.fromServer(link, "A", interested(), new Message(), queues);
  return { account, told, from };
}

Deno.test("messages are forwarded from and to leaf nodes, but not between servers that are connected anyway", () => {
  const { account, from } = fixture();
  const links = {
    member: new Link("member"),
    member2: new Link("member"),
    hub: new Link("hub"),
    hub2: new Link("hub"),
    leaf: new Link("leaf"),
    edge1: new Link("leaf", "edge"),
    edge2: new Link("leaf", "edge"),
  };
  for (const link of Object.values(links)) account.addRemote(options(link));
  const reached = (link?: Link) => {
    from(link);
    return Object.entries(links).filter(([, each]) => each.take().length > 0).map(([name]) => name).join(" ");
  };
  assert.equal(reached(), "member member2 hub hub2 leaf edge1 edge2");
  assert.equal(reached(links.member), "leaf edge1 edge2");
  assert.equal(reached(links.hub), "leaf edge1 edge2");
  assert.equal(reached(links.leaf), "member member2 hub hub2 edge1 edge2");
  assert.equal(reached(links.edge1), "member member2 hub hub2 leaf");
});

Deno.test("a queue group beyond a leaf connection gets a message only when no nearer member can take it", () => {
  const { account, from } = fixture();
  const [member, leaf, hub] = [new Link("member"), new Link("leaf"), new Link("hub")];
  const near = options(member, "q");
  account.addRemote(near);
  account.addRemote(options(leaf, "q", 1_000));
  for (let i = 0; i < 20; i++) assert.equal(from(undefined), true);
  assert.deepEqual([member.take().length, leaf.take()], [20, []]);
  from(leaf, ["q"]);
  assert.deepEqual([member.take(), leaf.take()], [["q"], []]);
  // Another member has chosen this server, so the message is for this side of the leaf connection.
  from(hub, ["q"]);
  assert.deepEqual([member.take(), leaf.take()], [[], ["q"]]);
  account.removeRemote(near);
  assert.equal(from(undefined), true);
  assert.deepEqual(leaf.take(), ["q"]);
  assert.equal(from(leaf, ["q"]), false);
});

Deno.test("routes announce the interest of leaf nodes once, and not that of the hub or the cluster", () => {
  const { account, told } = fixture();
  const leaves = [new Link("leaf"), new Link("leaf")];
  const [first, second] = leaves.map((leaf) => options(leaf));
  account.addRemote(options(new Link("member")));
  account.addRemote(options(new Link("hub")));
  account.addRemote(first!);
  account.addRemote(second!);
  assert.deepEqual(told.splice(0), ["- 1"]);
  account.removeRemote(first!);
  account.removeRemote(second!);
  assert.deepEqual(told.splice(0), ["- 0"]);
  const group = options(leaves[0]!, "q", 2);
  account.addRemote(group);
  account.setWeight(group, 5);
  assert.deepEqual(told.splice(0), ["q 2", "q 5"]);
  for (const link of [new Link("leaf", "edge"), new Link("leaf", "edge"), new Link("leaf")]) {
    account.addRemote(options(link));
  }
  assert.deepEqual(told, ["edge- 1", "- 1"]);
});
