/** The subject under which a stream stores a consumer's delivery, which has both a destination and a stored subject. */
import assert from "node:assert/strict";
import { connect } from "@nats-io/transport-node";
import { eventually } from "../../../support/deadline.ts";
import { freePort } from "../../../support/ports.ts";
import { RawNatsClient } from "../../../support/nats/raw_nats_client.ts";
import { scenario } from "../../../support/scenario.ts";
import { outcomeOf } from "../operations.ts";

scenario("a leaf node cannot store under a subject of the stream that its allow list lacks", async (fixture) => {
  const port = freePort();
  Deno.writeTextFileSync(
    `${fixture.folder}/hub.conf`,
    `jetstream: enabled
    authorization { users: [
      { user: admin, password: p }
      { user: edge, password: p, permissions: { publish: { allow: [orders.edge] } } }
    ] }
    leafnodes { listen: "127.0.0.1:${port}" }`,
  );
  const { url } = await fixture.server(["-c", "hub.conf"]);
  const admin = await connect({ servers: url, user: "admin", pass: "p", reconnect: false });
  fixture.finally(() => admin.close());
  const config = { name: "S", subjects: ["orders.*", "refunds"] };
  assert.equal(await outcomeOf(admin, "$JS.API.STREAM.CREATE.S", config), "done");
  const leaf = await RawNatsClient.connect(port);
  await leaf.ask(`CONNECT ${JSON.stringify({ user: "edge", pass: "p", name: "edge" })}\r\n`);
  const stored = [["orders.hub", "orders.edge"], ["refunds", "orders.edge"], ["sensors.1", "sensors.1"]];
  for (const [index, [claimed, expected]] of stored.entries()) {
    await leaf.ask(`LMSG orders.edge $JS.ACK.E.c.1.1.1.1.0@${claimed} 1\r\nx\r\n`);
    const message = await eventually(async () => {
      const reply = await admin.request("$JS.API.STREAM.MSG.GET.S", JSON.stringify({ seq: index + 1 }));
      return reply.json<{ message?: { subject: string; data: string } }>().message;
    }, "the stored message");
    assert.deepEqual([message.subject, atob(message.data)], [expected, "x"], claimed);
  }
});
