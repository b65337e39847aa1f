/** A client may publish its own `Nats-Stream-Source` header. Recovery must not take that message for a sourced one. */
import assert from "node:assert/strict";
import { standalone, virtualTest } from "../virtual_jetstream.ts";

virtualTest("a client's source header moves no position and hides no message id", standalone, async (servers) => {
  const { client, clock } = servers;
  await client.createStream({ name: "origin" });
  await client.createStream({ name: "merged", subjects: ["merged"], sources: [{ name: "origin" }] });
  const lines = ["Nats-Stream-Source: origin 100", "Nats-Msg-Id: own"];
  for (const subject of ["merged", "origin"]) await client.json(subject, "", lines);
  const { message } = await client.json("$JS.API.STREAM.MSG.GET.origin", '{"seq":1}');
  assert.match(atob(message.hdrs), /\r\nnats-stream-source: origin 100\r\n/, "also in a stream without sources");
  await clock.advance(500);
  await servers.restart();
  await client.json("origin", "after the crash");
  await clock.advance(2_000);
  assert.equal(await client.countIn("merged"), 3);
  for (const subject of ["merged", "origin"]) assert.equal((await client.json(subject, "", lines)).duplicate, true);
});
