import assert from "node:assert/strict";
import { withEmbedded } from "../../../../tests/support/nats/embedded_nats.ts";
import { latin1Bytes, textOf, utf8 } from "../../wire/frames.ts";
import { readdressed } from "../messages/readdressed.ts";
import { textMessage } from "../messages/text_message.ts";
import { ReplyRouter } from "./reply_router.ts";

Deno.test("a long chain of reply subjects between two accounts is not followed", async () => {
  await withEmbedded({}, async (server) => {
    const { delivery, clock, random, measures, memory } = server;
    const host = {
      delivery,
      clock,
      random,
      measures,
      memory,
      uniqueId: () => server.uniqueId(),
      requesterOf: () => undefined,
    };
    const [a, b] = [server.account("A"), server.account("B")];
    const routers = [new ReplyRouter(host, b, a), new ReplyRouter(host, a, b)];
    let reply: Uint8Array = latin1Bytes(utf8("inbox"));
    for (let i = 0; i < 5_000; i++) {
      for (const router of routers) {
        reply = router.open(readdressed(textMessage(utf8("s"), utf8("")), latin1Bytes(utf8("s")), reply));
      }
    }
    assert.equal(a.isHeard(reply), false);
    const message = textMessage(textOf(reply, 0, reply.length), utf8("x"));
    assert.equal(delivery.fromClient("A", a.cache.find(reply, 0, reply.length), message), false);
    for (const router of routers) router.close();
  });
});
