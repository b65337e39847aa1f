/** STAN clients of a server whose state exceeds its budget. */
import assert from "node:assert/strict";
import { CloseRequest, ConnectRequest, SubscriptionRequest } from "../../../src/protocol/messages/client_messages.ts";
import { serverInfo } from "../../../src/protocol/subjects/subjects.ts";
import { siteTest } from "../../support/mqtt/mqtt_site.ts";
import { addConsumer, client, create, LARGE, SMALL } from "./support.ts";

const SUBJECTS = serverInfo("test-cluster", "_STAN.discover", "");
const REFUSED = /insufficient memory/, SUBSCRIBED = /_INBOX|_STAN/;

siteTest("durables resume above the budget, and further subscriptions and clients are limited", LARGE, async (site) => {
  let nats = await client(site.leader!), requests = 0;
  const ask = async (subject: string, request: Uint8Array) => {
    const reply = `reply.${requests++}`;
    await nats.subscribe(reply);
    await nats.publish(subject, request, { reply });
    return (await nats.next(reply)).payload;
  };
  const connect = (clientId: string) =>
    ask(SUBJECTS.discovery, ConnectRequest.encode({ clientId, heartbeatInbox: "hb" }));
  const subscribe = (more: object) => {
    const request = { clientId: "me", subject: "foo", inbox: "in", maxInFlight: 1, ackWaitInSecs: 30, ...more };
    return ask(SUBJECTS.subscribe, SubscriptionRequest.encode(request));
  };
  const durables = [{ durableName: "d" }, { durableName: "d", queueGroup: "g" }];
  await connect("me");
  for (const durable of durables) await subscribe(durable);
  await ask(SUBJECTS.close, CloseRequest.encode({ clientId: "me" }));
  await create(nats, "S");
  for (let i = 0; i < 110; i++) await addConsumer(nats, "S", `c${i}`, { metadata: { a: "x".repeat(120_000) } });
  site.options = SMALL;
  await site.nodes[0]!.restart();
  nats = await client(site.leader!);

  assert.doesNotMatch(await connect("me"), REFUSED);
  for (const durable of durables) assert.match(await subscribe(durable), SUBSCRIBED);
  assert.match(await subscribe({ durableName: "new" }), REFUSED);
  let clients = 1;
  while (clients < 1_000 && !REFUSED.test(await connect(`c${clients}`))) clients++;
  assert.equal(clients, 64);
});
