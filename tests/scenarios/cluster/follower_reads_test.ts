/** Each node of a cluster serves the direct gets of its own clients. */
import assert from "node:assert/strict";
import { Kvm } from "@nats-io/kv";
import { connect, createInbox, type NatsConnection } from "@nats-io/transport-node";
import { eventually } from "../../support/deadline.ts";
import { type JetStreamHost, JetStreamHosts } from "../../support/processes/jetstream_hosts.ts";
import { scenario } from "../../support/scenario.ts";

const GET = "$JS.API.DIRECT.GET.KV_b.$KV.b.key";

async function requestsOf({ monitorUrl }: JetStreamHost): Promise<number> {
  return (await (await fetch(`${monitorUrl}/jsz`)).json()).api.total;
}

scenario("followers serve current values once, and leave to the leader what they cannot serve", async (fixture) => {
  const hosts = new JetStreamHosts(fixture);
  const leader = await hosts.leader();
  const followers = hosts.all.filter((host) => host !== leader);
  const [writer, ...readers] = await Promise.all([leader, ...followers].map(async ({ url }) => {
    const connection = await connect({ servers: url, reconnect: false });
    fixture.finally(() => connection.close());
    return connection;
  })) as [NatsConnection, NatsConnection, NatsConnection];
  const bucket = await new Kvm(writer).create("b", { allow_direct: true, timeout: 60_000 });
  /** The number of replies to each get. */
  const replies: number[] = [];
  const get = (connection: NatsConnection, subject = GET, request = "") =>
    new Promise<string>((resolve) => {
      const [reply, place] = [createInbox(), replies.push(0) - 1];
      connection.subscribe(reply, {
        callback: (_, message) => {
          replies[place]!++;
          resolve(message.headers!.code === 0 ? message.string() : message.headers!.status);
        },
      });
      connection.publish(subject, request, { reply });
    });

  let value = 0;
  const putAndGet = async () => {
    await bucket.put("key", `${++value}`);
    assert.deepEqual(await Promise.all([writer, ...readers].map((each) => get(each))), Array(3).fill(`${value}`));
    return (await Promise.all(followers.map(requestsOf))).every((count) => count >= 20) || undefined;
  };
  await eventually(putAndGet, "twenty gets on each follower");
  assert.equal(await get(readers[0], `${GET}s`), "404 Message Not Found");
  assert.equal(await get(readers[0], "$JS.API.DIRECT.GET.KV_b", `{"seq":${value}}`), `${value}`);
  assert.equal(await get(readers[0], "$JS.API.DIRECT.GET.KV_b", "{"), "408 Malformed Request");

  // A get does not overtake a put that was sent with it.
  readers[0].publish("$KV.b.key", "pipelined");
  assert.equal(await get(readers[0]), "pipelined");

  // A client that watches the API sees the gets of other nodes' clients.
  const watched = readers[1].subscribe("$JS.API.>");
  await eventually(async () => (await get(readers[0]), watched.getReceived() > 0 || undefined), "the watched get");
  watched.unsubscribe();
  await Promise.all([writer, ...readers].map((each) => each.flush()));
  assert.deepEqual(replies.filter((count) => count !== 1), []);

  // A get that the leader never confirms is passed on to the next one.
  leader.process.signal("SIGSTOP");
  const inFlight = readers.map((each) => get(each));
  await Promise.all(readers.map((each) => each.flush()));
  await leader.process.kill();
  assert.deepEqual(await Promise.all(inFlight), ["pipelined", "pipelined"]);
});
