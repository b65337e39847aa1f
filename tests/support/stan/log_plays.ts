/**
 * Records the log while raw STAN clients trigger every logged event in turn. The Go server's output is kept in
 * `tests/golden/log_plays.json`.
 */
import {
  ConnectRequest,
  PubMsg,
  StartPosition,
  type SubscriptionRequest,
  UnsubscribeRequest,
} from "../../../src/protocol/messages/client_messages.ts";
import { bytesOf, type RawStan, type RawSubscription } from "./raw_stan_client.ts";

/** The options that the plays are written for. */
export const logPlayOptions: readonly string[] = ["-SDV", "-mc", "3", "-msu", "2"];

const garbage = new Uint8Array([10, 127, 1]);

/** Subscribes, takes `count` messages, acks them and ends the subscription. */
async function subscribeOnce(stan: RawStan, count: number, fields: Partial<SubscriptionRequest>): Promise<void> {
  const subscription = await stan.sub("a", "foo", fields);
  await subscription.atLeast(count);
  for (let i = 3 - count; i < 3; i++) subscription.ack(i + 1);
  await subscription.unsubscribe();
}

/** The steps, in order. Later ones depend on the state that earlier ones leave. */
const acts: Readonly<Record<string, (stan: RawStan) => Promise<unknown>>> = {
  "clients connect": async (stan) => {
    await stan.connect("a");
    await stan.connect("a");
    await stan.connect("a b");
    const withoutInbox = ConnectRequest.encode({ clientId: "c" });
    for (const request of [garbage, withoutInbox]) await stan.request("_STAN.discover.test-cluster", request);
  },
  "messages are published": async (stan) => {
    for (const guid of ["1", "2", "3"]) await stan.publish("a", "foo", "x", { guid });
    stan.send("_STAN.pub.test-cluster.bar", PubMsg.encode({ clientId: "a", guid: "4", subject: "bar" }));
  },
  "messages are refused": async (stan) => {
    await stan.request("_STAN.pub.test-cluster.foo", garbage);
    await stan.publish("a", "foo", "x", { guid: "" });
    await stan.publish("a", "foo", "x", { guid: "5", subject: "foo.*" });
    await stan.publish("a", "FOO", "x", { guid: "6" });
    await stan.publish("nobody", "foo", "x", { guid: "7" });
  },
  "subscriptions begin in every way": async (stan) => {
    await subscribeOnce(stan, 0, { startPosition: StartPosition.newOnly });
    await subscribeOnce(stan, 1, { startPosition: StartPosition.lastReceived });
    await subscribeOnce(stan, 2, { startPosition: StartPosition.sequence, startSequence: 2 });
    await subscribeOnce(stan, 0, { startPosition: StartPosition.sequence, startSequence: 99 });
    await subscribeOnce(stan, 3, { startPosition: StartPosition.timeDelta, startTimeDelta: 3_600_000_000_000n });
    await subscribeOnce(stan, 0, { startPosition: StartPosition.timeDelta, startTimeDelta: 0n });
    await subscribeOnce(stan, 3, {});
  },
  "a durable is resumed with what it has not acked": async (stan) => {
    const durable = () => stan.sub("a", "foo", { durableName: "d", maxInFlight: 1 });
    const first = await durable();
    await first.atLeast(1);
    await stan.subscribe("a", "foo", { durableName: "d" });
    await first.close();
    const second = await durable();
    await second.atLeast(1);
    await second.unsubscribe();
  },
  "groups": async (stan) => {
    for (const durableName of ["", "d"]) {
      const join = () => stan.sub("a", "bar", { queueGroup: "g", durableName, startPosition: StartPosition.newOnly });
      const members = [await join(), await join()];
      for (const member of members) await member.close();
      await (await join()).unsubscribe();
    }
    await stan.subscribe("a", "bar", { queueGroup: "g", durableName: "d:d" });
  },
  "subscriptions are refused": async (stan) => {
    await stan.request("_STAN.sub.test-cluster", garbage);
    await stan.subscribe("", "foo");
    await stan.subscribe("a", "foo", { ackWaitInSecs: 0 });
    await stan.subscribe("a", "foo", { maxInFlight: -1 });
    await stan.subscribe("a", "foo", { startPosition: 9 });
    await stan.subscribe("a", "foo..bar");
    await stan.subscribe("a", "Foo");
  },
  "limits are reached": async (stan) => {
    await stan.publish("a", "baz", "x", { guid: "8" });
    await stan.publish("a", "qux", "x", { guid: "9" });
    await stan.subscribe("a", "qux");
    const subscriptions: RawSubscription[] = [];
    for (let i = 0; i < 2; i++) {
      subscriptions.push(await stan.sub("a", "baz", { startPosition: StartPosition.newOnly }));
    }
    await stan.subscribe("a", "baz");
    for (const subscription of subscriptions) await subscription.close();
  },
  "a message is delivered again": async (stan) => {
    const subscription = await stan.sub("a", "baz", { ackWaitInSecs: 1 });
    await subscription.atLeast(2);
    subscription.ack(1);
    stan.send(subscription.ackInbox, garbage);
    subscription.ack(7);
    stan.send(subscription.ackInbox, new Uint8Array([10, 2, ...bytesOf("no"), 16, 1]));
    await subscription.close();
  },
  "subscriptions end that are none": async (stan) => {
    await stan.connect("b");
    const { ackInbox } = await stan.sub("a", "bar", { startPosition: StartPosition.newOnly });
    for (const how of ["unsub", "subclose"] as const) {
      await stan.request(`_STAN.${how}.test-cluster`, garbage);
      await stan.request(`_STAN.${how}.test-cluster`, UnsubscribeRequest.encode({ clientId: "a" }));
      await stan.leave(how, { clientId: "a", subject: "bar", inbox: "none" });
      await stan.leave(how, { clientId: "b", subject: "bar", inbox: ackInbox });
    }
  },
  "clients close, are replaced, or never were": async (stan) => {
    const heartbeatInbox = stan.inbox();
    await stan.connect("c", { heartbeatInbox }, { isThere: false });
    await stan.sub("c", "baz", { durableName: "c", startPosition: StartPosition.newOnly });
    await stan.connect("c");
    await stan.request("_STAN.close.test-cluster", garbage);
    for (const id of ["a", "b", "c", "nobody"]) await stan.close(id);
  },
};

/** Only the Go server logs these: a second line for the same message, and one for a subscription that never existed. */
const only = /Redelivering to subid=\d+, seq=|Redelivery for subid|Removed subscription,.* subid=0$/;

/** Strips from a line what differs from run to run, and what this server omits on purpose. */
function comparable(line: string): string {
  return line.replaceAll(/\braw\.\w+\.\d+/g, "INBOX").replace(/time='[^']+'/, "time='…'")
    .replace(/unexpected EOF$/, "malformed").replace(/ (?:data:".*)?(?:connID:".*)?$/, "");
}

/** `log` returns the streaming log lines so far, as `LVL text`. Returns the lines that each step produced. */
export async function stageLogPlays(stan: RawStan, log: () => readonly string[]): Promise<Record<string, string[]>> {
  const seen: Record<string, string[]> = {};
  for (const [title, act] of Object.entries(acts)) {
    const before = log().length;
    await act(stan);
    await stan.pause();
    seen[title] = log().slice(before).filter((line) => !only.test(line)).map(comparable);
  }
  return seen;
}

export const logGolden = new URL("../../golden/log_plays.json", import.meta.url);

/** What the Go server logged. */
export function expectedLogPlays(): Record<string, string[]> {
  return JSON.parse(Deno.readTextFileSync(logGolden));
}
