/** `Nats-Stream-Identity`, on both sides. */
import assert from "node:assert/strict";
import { natsHash } from "../../../src/protocol/accounts/account_hashes.ts";
import { siteTest } from "../../support/mqtt/mqtt_site.ts";
import {
  ask,
  createOutbox,
  HOUR,
  HUB,
  MIRROR,
  order,
  RECONNECT,
  recreateOutbox,
  replaceDisk,
  startDenyingEdge,
  withOrigin,
} from "./edge_site.ts";

const consumer = { name: "own", deliver_subject: "deliver.own" };
const config = {
  ...consumer,
  durable_name: "own",
  ack_policy: "flow_control",
  flow_control: true,
  idle_heartbeat: 1e9,
};
const OWN = { stream_name: "OUTBOX", config };

siteTest("an origin tells a copy its identity, and creates no consumer for another", {}, async (site) => {
  await createOutbox(site.leader!);
  const nats = await site.leader!.nats();
  const identity = natsHash((await nats.api("STREAM.INFO.OUTBOX")).created);
  await nats.subscribe("_INBOX.r");
  const request = async (operation: string, body: object, expected?: string) => {
    const headers = expected === undefined
      ? ""
      : `NATS/1.0\r\nNats-Required-Api-Level: 5\r\nNats-Stream-Identity: ${expected}\r\n\r\n`;
    await nats.publish(`$JS.API.CONSUMER.${operation}`, JSON.stringify(body), { reply: "_INBOX.r", headers });
    const reply = await nats.next("_INBOX.r");
    return JSON.parse(reply.payload).error?.err_code ?? /Identity: (\w+)/.exec(reply.headers)?.[1];
  };
  const direct = { ...OWN, config: { direct: true, deliver_subject: "d", ack_policy: "none" } };
  assert.equal(await request("CREATE.OUTBOX.own", OWN), undefined);
  assert.equal(await request("RESET.OUTBOX.own", {}), undefined);
  for (const expected of ["", "other"]) assert.equal(await request("RESET.OUTBOX.own", {}, expected), identity);
  for (const expected of [undefined, "", identity]) {
    assert.equal(await request("CREATE.OUTBOX", direct, expected), identity);
  }
  assert.equal(await request("CREATE.OUTBOX", direct, "other"), 10225);
});

siteTest("a restarted copy knows a recreated origin by its identity alone", { config: HUB }, async (site) => {
  const [hub, edge] = [site.leader!, await startDenyingEdge(site)];
  const create = async () => {
    await recreateOutbox(edge, {});
    await ask(edge, "$JS.API.CONSUMER.CREATE.OUTBOX.own", OWN);
  };
  await create();
  await order(edge, "ab");
  await ask(hub, "$JS.API.STREAM.CREATE.ALL", withOrigin(MIRROR, { consumer }));
  await site.sleep(RECONNECT);
  hub.kill(true);
  edge.setClockError(-HOUR);
  await create();
  await replaceDisk(hub, hub.files);
  await site.until(async () =>
    /recreated after message 2/.test(JSON.stringify(await ask(hub, "$JS.API.STREAM.INFO.ALL", "")))
  );
});
