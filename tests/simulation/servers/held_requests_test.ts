/** Requests other than publishes that arrive during a leader change are executed once and get a timely reply. */
import assert from "node:assert/strict";
import {
  CloseRequest,
  ConnectRequest,
  ConnectResponse,
  SubscriptionRequest,
  SubscriptionResponse,
  UnsubscribeRequest,
} from "../../../src/protocol/messages/client_messages.ts";
import type { Inbound } from "../../../src/ports/message_bus.ts";
import { CLUSTER, type SimulatedNode } from "./simulated_node.ts";
import { connectedTest as test, type Harness } from "./harness.ts";

const text = new TextEncoder();

interface Asked {
  readonly responses: Uint8Array[];
  readonly at: number[];
}

/** Sends a request, and collects every reply with its latency. */
function ask(sim: Harness, subject: string, payload: Uint8Array): Asked {
  const asked: Asked = { responses: [], at: [] };
  const reply = `_INBOX.asked.${asking++}`;
  const begun = sim.clock.now();
  sim.client.subscribe(reply, ({ buffer, payloadStart, payloadEnd }: Inbound) => {
    asked.responses.push(buffer.slice(payloadStart, payloadEnd));
    asked.at.push(sim.clock.now() - begun);
  });
  sim.client.publishRequest(text.encode(`_STAN.${subject}.${CLUSTER}`), text.encode(reply), payload);
  return asked;
}
let asking = 0;

function connecting(clientId: string, heartbeatInbox = `_INBOX.hb.${clientId}`): Uint8Array {
  return ConnectRequest.encode({ clientId, heartbeatInbox, protocol: 1, connId: text.encode(clientId) });
}

function subscribing(inbox: string, more: Partial<SubscriptionRequest> = {}): Uint8Array {
  return SubscriptionRequest.encode({
    ...{ clientId: "me", subject: "foo", inbox, maxInFlight: 10, ackWaitInSecs: 30 },
    ...more,
  });
}

/** Asserts exactly one timely, successful reply. */
function inTime(
  { responses, at }: Asked,
  decode: (bytes: Uint8Array) => { error: string } = ConnectResponse.decode,
): void {
  assert.equal(responses.length, 1, `${responses.length} answers`);
  assert.equal(decode(responses[0]!).error, "");
  assert.ok(at[0]! < 1_500, `after ${at[0]} ms`);
}

function subscriptionsOf(node: SimulatedNode): string[] {
  return [...node.server!.machine.state.channels.get("foo")?.subscriptions.values() ?? []].map(({ inbox }) => inbox);
}

test("every kind of request that is sent while nobody leads gets one reply from the next leader", async (sim) => {
  const held = await sim.subscribe("me", "foo");
  const durable = await sim.subscribe("me", "foo", { durableName: "d" });
  await sim.connect("leaver");
  (await sim.leader()).kill();
  const connected = ask(sim, "discover", connecting("new"));
  await sim.pass(50);
  const subscribed = ask(sim, "sub", subscribing("_INBOX.one"));
  const closed = ask(sim, "close", CloseRequest.encode({ clientId: "leaver" }));
  const ending = (inbox: string) => UnsubscribeRequest.encode({ clientId: "me", subject: "foo", inbox });
  const unsubscribed = ask(sim, "unsub", ending(held.ackInbox));
  const ended = ask(
    sim,
    "subclose",
    UnsubscribeRequest.encode({ ...UnsubscribeRequest.decode(ending(durable.ackInbox)), durableName: "d" }),
  );
  await sim.pass(5_000);
  for (const asked of [connected, subscribed, closed, unsubscribed, ended]) inTime(asked);
  const { clients } = (await sim.leader()).server!.machine.state;
  assert.deepEqual([...clients.keys()].sort(), ["me", "new"]);
  assert.deepEqual((await sim.converged(subscriptionsOf)).sort(), [durable.inbox, "_INBOX.one"].sort());
});

test("a request that the old leader executed without a reply gets it from the next one, and is not repeated", async (sim) => {
  const old = await sim.leader();
  const own = new Set(old.buses.map(({ name }) => name));
  // The leader's messages no longer reach the client.
  sim.net.loses = (from, to) => own.has(from) && to === "client";
  const connected = ask(sim, "discover", connecting("new"));
  const subscribed = ask(sim, "sub", subscribing("_INBOX.one", { queueGroup: "g" }));
  await sim.pass(100);
  assert.equal(old.server!.machine.state.clients.size, 2);
  assert.deepEqual([connected.responses.length, subscribed.responses.length], [0, 0]);
  old.kill();
  sim.net.loses = () => false;
  await sim.pass(5_000);
  inTime(connected);
  inTime(subscribed, SubscriptionResponse.decode);
  assert.deepEqual(await sim.converged(subscriptionsOf), ["_INBOX.one"]);
  const { ackInbox } = SubscriptionResponse.decode(subscribed.responses[0]!);
  assert.ok((await sim.leader()).server!.machine.state.channels.get("foo")!.byAckInbox.has(ackInbox));
});

test("a request that was executed and undone before the leader died is not replayed", async (sim) => {
  const held = await sim.subscribe("me", "foo");
  assert.equal(await sim.end("unsub", "me", held), "");
  assert.equal(await sim.connect("short"), "");
  assert.equal(await sim.close("short"), "");
  // After a close and a reconnect, the close must not affect the second connection.
  assert.equal(await sim.connect("twice", "first"), "");
  assert.equal(await sim.close("twice"), "");
  assert.equal(await sim.connect("twice", "second"), "");
  await sim.failOver();
  await sim.pass(3_000);
  const clients = await sim.converged((node) => [...node.server!.machine.state.clients.keys()]);
  assert.deepEqual(clients.sort(), ["me", "twice"]);
  assert.deepEqual(await sim.converged(subscriptionsOf), []);
});

test("a second client under an id whose holder responds is refused by the next leader too, once it holds the lease", async (sim) => {
  (await sim.leader()).kill();
  const refused = ask(sim, "discover", connecting("me", "_INBOX.hb.other"));
  await sim.pass(5_000);
  assert.equal(refused.responses.length, 1);
  assert.equal(ConnectResponse.decode(refused.responses[0]!).error, "stan: clientID already registered");
  assert.ok(refused.at[0]! < 2_000, `after ${refused.at[0]} ms`);
});

test("requests that their clients have abandoned are not executed", async (sim) => {
  const [one, other] = [...sim.nodes.values()].filter((node) => node.serving);
  assert.equal(other, undefined);
  const [follower, last] = sim.followers;
  one!.kill();
  follower!.kill();
  const stale = ask(sim, "discover", connecting("stale"));
  const silent = text.encode(`_STAN.discover.${CLUSTER}`);
  sim.client.publish(silent, connecting("silent"));
  await sim.pass(4_000);
  assert.ok(last!.alive);
  sim.restart(follower!);
  await sim.leader();
  await sim.pass(3_000);
  assert.deepEqual(stale.responses, []);
  assert.deepEqual([...(await sim.leader()).server!.machine.state.clients.keys()], ["me"]);
});

test("clients that come and go during a leadership transfer get no error", async (sim) => {
  const old = await sim.leader();
  const asked: Asked[] = [];
  const subscribed: Asked[] = [];
  const stopped = old.server!.stop();
  let isStopped = false;
  void stopped.then(() => isStopped = true);
  for (let i = 0; i < 40; i++) {
    asked.push(ask(sim, "discover", connecting(`c${i}`)));
    subscribed.push(ask(sim, "sub", subscribing(`_INBOX.${i}`)));
    await sim.pass(i < 30 ? 0.1 : 10);
  }
  await sim.clock.until(() => isStopped, 10_000, "the end of the old leader");
  old.kill();
  await sim.pass(3_000);
  for (const each of asked) inTime(each);
  for (const each of subscribed) inTime(each, SubscriptionResponse.decode);
  assert.equal((await sim.converged(subscriptionsOf)).length, subscribed.length);
});

test("a connect that waits for a ping reply is not repeated after another leader has executed it", async (sim) => {
  const connected = ask(sim, "discover", connecting("gone", "_INBOX.hb.first"));
  await sim.pass(20);
  inTime(connected);
  // To the first leader the client is subscribed but silent; later there are no responders.
  const silentClient = sim.client.subscribe("_INBOX.hb.first", () => {});
  const first = await sim.leader();
  const asked = ask(sim, "discover", connecting("gone", "_INBOX.hb.again"));
  await sim.pass(20);
  silentClient.unsubscribe();
  void first.journal!.handOver();
  await sim.clock.until(() => !first.serving, 2_000, "another leader");
  const second = await sim.leader();
  assert.notEqual(second, first);
  await sim.clock.until(() => asked.responses.length > 0, 300, "a reply");
  const { clients } = second.server!.machine.state;
  assert.equal(clients.get("gone")!.heartbeatInbox, "_INBOX.hb.again");
  const subscribed = ask(sim, "sub", subscribing("_INBOX.kept", { clientId: "gone" }));
  await sim.pass(20);
  inTime(subscribed, SubscriptionResponse.decode);
  void second.journal!.handOver(first.name);
  await sim.clock.until(() => first.serving, 300, "the first leader again");
  await sim.pass(3_000);
  assert.equal(asked.responses.length, 1);
  assert.deepEqual(await sim.converged(subscriptionsOf), ["_INBOX.kept"]);
});
