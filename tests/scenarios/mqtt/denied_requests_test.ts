/** A request for a denied payload gets an error at once. */
import assert from "node:assert/strict";
// Virtual time does not wait for a module that the server loads on demand.
import "../../../src/interop/nats_backup/mod.ts";
import { type MqttSite, type SiteNode, siteTest } from "../../support/mqtt/mqtt_site.ts";
import type { NatsWire } from "../../support/nats/nats_wire.ts";

const DENY = 'permissions: { subscribe: { deny: "s.secret" } }';
const config = `jetstream { store_dir: "/data", domain: hub }\nleafnodes { port: 7422 }\nno_auth_user: admin
  authorization { users: [{ user: admin, password: p }, { user: reader, password: p, ${DENY} }] }`;
const ORDERED = { ack_policy: "none", mem_storage: true, deliver_subject: "_INBOX.watch" };
const PULL = { durable_name: "c", ack_policy: "explicit", ack_wait: 3_600e9 };

async function fill({ leader }: MqttSite): Promise<NatsWire> {
  const admin = await leader!.nats();
  await admin.api("STREAM.CREATE.S", { name: "S", subjects: ["s.*"], allow_direct: true });
  for (const name of ["secret", "secret", "public"]) await admin.publish(`s.${name}`, `the ${name} payload`);
  await admin.api("CONSUMER.CREATE.S.c", { stream_name: "S", config: PULL });
  return admin;
}

const asReader = (node: SiteNode) => node.nats({ user: "reader", pass: "p" });
const REQUESTERS: Record<string, (site: MqttSite) => Promise<NatsWire>> = {
  "a client of the leader": (site) => asReader(site.leader!),
  "a client of a follower": (site) => asReader(site.followers[0]!),
  "a leaf node": async (site) => {
    const remote = `leafnodes { remotes: [{ url: "nats-leaf://reader:p@${site.followers[0]!.host}:7422" }] }`;
    const edge = await site.startOther("edge", `jetstream { store_dir: "/data", domain: edge }\n${remote}`);
    await site.sleep(3_000);
    return edge.nats();
  },
};

for (const [name, open] of Object.entries(REQUESTERS)) {
  siteTest(`${name} gets an error in place of a denied payload`, { nodes: 3, config }, async (site) => {
    await fill(site);
    const nats = await open(site);
    await nats.subscribe("_INBOX.>");
    await nats.subscribe("_INBOX.backup");
    const ask = async (subject: string, request: object | string, answer = "_INBOX.a") => {
      nats.messages.length = 0;
      await nats.publish(`$JS.hub.API.${subject}`, typeof request === "string" ? request : JSON.stringify(request), {
        reply: "_INBOX.a",
      });
      await site.until(() => (site.awaitsImports = true) && nats.messages.some((each) => each.subject === answer));
      await site.sleep(1_000);
      assert.ok(!JSON.stringify(nats.messages).includes("secret"), subject);
      const { headers, payload } = await nats.next(answer);
      return /^NATS\/1.0 (\d+)/.exec(headers)?.[1] ??
        (payload[0] === "{" ? `error ${JSON.parse(payload).error?.code}` : payload);
    };
    const watch = { stream_name: "S", config: { ...ORDERED, filter_subject: "s.secret" } };
    assert.deepEqual([
      await ask("DIRECT.GET.S", { seq: 1 }),
      await ask("DIRECT.GET.S.s.secret", ""),
      await ask("STREAM.MSG.GET.S", { seq: 1 }),
      await ask("CONSUMER.MSG.NEXT.S.c", "1"),
      await ask("CONSUMER.CREATE.S", watch),
      await ask("STREAM.SNAPSHOT.S", { deliver_subject: "_INBOX.backup" }, "_INBOX.backup"),
      await ask("DIRECT.GET.S", { seq: 3 }),
    ], ["403", "403", "error 403", "403", "error 403", "403", "the public payload"]);
  });
}

siteTest("a watch that has met a denied key is not created again, unlike a narrower one", { config }, async (site) => {
  await fill(site);
  const nats = await asReader(site.leader!);
  await nats.subscribe("_INBOX.watch");
  const watch = async (filter_subject: string) => {
    await site.sleep(1_000);
    return (await nats.api("CONSUMER.CREATE.S", { stream_name: "S", config: { ...ORDERED, filter_subject } })).error
      ?.code;
  };
  assert.deepEqual([await watch("s.*"), await watch("s.public"), await watch("s.*")], [undefined, undefined, 403]);
});

siteTest("each subscription that matches the inbox gets the error", { config }, async (site) => {
  await fill(site);
  const nats = await asReader(site.leader!);
  for (const subject of ["_INBOX.*", "_INBOX.a"]) await nats.subscribe(subject);
  await nats.publish("$JS.API.DIRECT.GET.S", '{"seq":1}', { reply: "_INBOX.a" });
  await site.sleep(1_000);
  assert.deepEqual(nats.messages.map(({ headers }) => headers.slice(0, 12)), ["NATS/1.0 403", "NATS/1.0 403"]);
});

siteTest("a batch passes over denied messages, and its client is told once", { config }, async (site) => {
  await fill(site);
  const nats = await asReader(site.leader!);
  await nats.subscribe("_INBOX.a");
  await nats.publish("$JS.API.CONSUMER.MSG.NEXT.S.c", '{"batch":3}', { reply: "_INBOX.a" });
  await site.sleep(1_000);
  assert.deepEqual(nats.messages.map(({ payload }) => payload), ["the public payload"]);
  assert.deepEqual(nats.errors, [`'Permissions Violation for Subscription to "s.secret"'`]);
});

siteTest("an observer gets no error for the denied replies to others", { config }, async (site) => {
  const [admin, observer] = [await fill(site), await asReader(site.leader!)];
  await observer.subscribe("_INBOX.>");
  await admin.api("STREAM.MSG.GET.S", { seq: 1 });
  await observer.flush();
  assert.deepEqual([observer.messages, observer.errors], [[], []]);
});
