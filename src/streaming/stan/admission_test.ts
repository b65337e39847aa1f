import assert from "node:assert/strict";
import { MachineDriver } from "../../../tests/support/machine/machine_driver.ts";
import { StartPosition, type SubscriptionRequest } from "../../protocol/messages/client_messages.ts";
import { DEFAULT_LIMITS } from "../../protocol/limits.ts";
import { isRefusal } from "../../protocol/operations/outcomes.ts";
import {
  admitClose,
  admitConnect,
  admitPing,
  admitSubscribe,
  admitUnsubscribe,
  type SubscribeContext,
} from "./admission.ts";

const CONTEXT: SubscribeContext = {
  first: 0,
  sequenceAtTime: 0,
  ackInbox: "ack",
  replaceDurable: false,
};

const REQUEST: SubscriptionRequest = {
  clientId: "me",
  subject: "foo",
  queueGroup: "",
  inbox: "in",
  maxInFlight: 1,
  ackWaitInSecs: 1,
  durableName: "",
  startPosition: StartPosition.newOnly,
  startSequence: 0,
  startTimeDelta: 0n,
};

function connectRequest(clientId: string, heartbeatInbox = "hb") {
  return { clientId, heartbeatInbox, connId: new Uint8Array(0), protocol: 1, pingInterval: 0, pingMaxOut: 0 };
}

function textOf(admitted: { kind: string } | undefined): string {
  assert.ok(admitted !== undefined && isRefusal(admitted), "a refusal was expected");
  return admitted.text;
}

function connected(): MachineDriver {
  const driver = new MachineDriver();
  driver.connect();
  return driver;
}

Deno.test("client IDs with other characters are refused", () => {
  for (const id of ["", "my id", "a:b", "a,b", "a.b", "!@#", "é", "a\n"]) {
    assert.equal(
      textOf(admitConnect(connectRequest(id))),
      "stan: invalid clientID: only alphanumeric and `-` or `_` characters allowed",
      JSON.stringify(id),
    );
  }
});

Deno.test("letters, digits, _ and - are accepted in a client ID", () => {
  for (const id of ["id", "id_x", "id-x", "0", "a".repeat(1000)]) {
    assert.equal(admitConnect(connectRequest(id)).kind, "connect", id);
  }
});

Deno.test("a missing heartbeat inbox is noticed before a bad ID", () => {
  assert.equal(textOf(admitConnect(connectRequest("a b", ""))), "stan: invalid connection request");
});

Deno.test("an undecodable request gets the error text of its request type", () => {
  const { state } = connected().machine;
  assert.equal(textOf(admitConnect(undefined)), "stan: invalid connection request");
  assert.equal(textOf(admitSubscribe(state, undefined, CONTEXT)), "stan: invalid subscription request");
  assert.equal(textOf(admitUnsubscribe(state, undefined, true)), "stan: invalid unsubscribe request");
  assert.equal(textOf(admitUnsubscribe(state, undefined, false)), "stan: invalid unsubscribe request");
  assert.equal(textOf(admitClose(state, undefined)), "stan: invalid close request");
});

Deno.test("after a replacement the old connection id is unknown", () => {
  const driver = connected();
  driver.connect("me", { replace: true, connId: "newer" });
  const { state } = driver.machine;
  const ping = (text: string) => admitPing(state, { connId: new TextEncoder().encode(text) });
  assert.equal(textOf(ping("conn-me")), "client has been replaced or is no longer registered");
  assert.equal(ping("newer").kind, "known");
});

Deno.test("channel names that cannot be subscribed to", () => {
  const { state } = connected().machine;
  for (const name of ["", "foo.*", "foo*", ".foo", "foo.", "a..b", "a/b", ">", "foo.>"]) {
    const refused = admitSubscribe(state, { ...REQUEST, subject: name }, CONTEXT);
    assert.equal(textOf(refused), "stan: invalid subject", name);
  }
  for (const name of ["foo bar", "a\tb", "a\0b", "a\\b", "é.ü", "_STAN.x", "-"]) {
    assert.equal(admitSubscribe(state, { ...REQUEST, subject: name }, CONTEXT).kind, "subscribe", name);
  }
});

Deno.test("names must differ in more than case, for publishers and subscribers, after a restart too", () => {
  const driver = connected();
  driver.publish(1, "Foo");
  for (const restarted of [false, true]) {
    if (restarted) driver.restart();
    for (const name of ["foo", "FoO"]) {
      const text = `rejecting channel "${name}" because channel "Foo" alreay exists (different cases not allowed)`;
      assert.equal(driver.subscribe({ channel: name }), text);
      const created = driver.create(name);
      assert.ok(isRefusal(created) && created.text === text);
    }
  }
});

Deno.test("max_channels refuses publishers and subscribers, and leaves no channel behind", () => {
  const driver = connected();
  driver.commit({ kind: "set limits", ...DEFAULT_LIMITS, maxChannels: 1 });
  driver.publish();
  const created = driver.create("bar");
  assert.ok(isRefusal(created) && created.text === "too many channels");
  assert.equal(driver.subscribe({ channel: "bar" }), "too many channels");
  assert.deepEqual([...driver.machine.state.channels.keys()], ["foo"]);
  assert.equal(driver.publish().kind, "published");
  // A stream does not count.
  driver.stream();
  assert.equal(driver.create("bar").kind, "channel created");
  assert.ok(isRefusal(driver.create("baz")));
});

Deno.test("a subscribe request with several invalid fields gets the first error", () => {
  const driver = connected();
  const { state } = driver.machine;
  const checks: [Partial<SubscriptionRequest>, string][] = [
    [{ clientId: "" }, "stan: clientID missing"],
    [{ ackWaitInSecs: 0 }, "stan: invalid ack wait time, should be >= 1s"],
    [{ maxInFlight: 0 }, "stan: invalid MaxInflight, should be >= 1"],
    [{ startPosition: 5 }, "stan: invalid start position"],
    [{ subject: "foo.*" }, "stan: invalid subject"],
  ];
  // Every request breaks its own rule and all later ones: the first broken rule is the one reported.
  for (let i = 0; i < checks.length; i++) {
    const broken = Object.assign({ ...REQUEST }, ...checks.slice(i).map(([fields]) => fields));
    assert.equal(textOf(admitSubscribe(state, broken, CONTEXT)), checks[i]![1]);
  }
  const admit = (fields: Partial<SubscriptionRequest>) => admitSubscribe(state, { ...REQUEST, ...fields }, CONTEXT);
  assert.equal(textOf(admit({ ackWaitInSecs: -5 })), "stan: invalid ack wait time, should be >= 1s");
  assert.equal(textOf(admit({ maxInFlight: -1 })), "stan: invalid MaxInflight, should be >= 1");
  assert.equal(textOf(admit({ startPosition: -1 })), "stan: invalid start position");
  assert.equal(textOf(admit({ clientId: "nobody" })), "stan: unknown clientID");
  assert.equal(admit({ inbox: "" }).kind, "subscribe", "the inbox is not validated");
});

Deno.test("a durable group's durable name has no colon; a plain durable's may", () => {
  const driver = connected();
  assert.equal(
    driver.subscribe({ group: "g", durable: "a:b" }),
    "stan: durable name of a durable queue subscriber can't contain the character ':'",
  );
  assert.equal(typeof driver.subscribe({ durable: "a:b" }), "object");
  assert.equal(typeof driver.subscribe({ group: "a:b" }), "object");
});

Deno.test("unsubscribing needs the channel, the subscription and its client", () => {
  const driver = connected();
  driver.connect("other");
  const subscription = driver.sub();
  driver.create("bar");
  const { state } = driver.machine;
  const ask = (fields: { clientId?: string; subject?: string; inbox?: string }) =>
    admitUnsubscribe(
      state,
      { clientId: "me", subject: "foo", inbox: subscription.ackInbox, durableName: "", ...fields },
      true,
    );
  assert.equal(textOf(ask({ clientId: "", subject: "", inbox: "" })), "stan: unknown channel");
  assert.equal(textOf(ask({ subject: "baz" })), "stan: unknown channel");
  assert.equal(textOf(ask({ subject: "bar" })), "stan: invalid subscription");
  assert.equal(textOf(ask({ inbox: "nowhere" })), "stan: invalid subscription");
  assert.equal(textOf(ask({ clientId: "other" })), "stan: unknown clientID");
  assert.equal(textOf(ask({ clientId: "nobody" })), "stan: unknown clientID");
  const good = ask({});
  assert.equal(good.kind, "unsubscribe");
  if (good.kind === "unsubscribe") assert.equal(driver.commit(good).kind, "done");
  assert.equal(textOf(ask({})), "stan: invalid subscription", "repeated");
});

Deno.test("a client that is unknown cannot close", () => {
  const { state } = connected().machine;
  assert.equal(textOf(admitClose(state, { clientId: "you" })), "stan: unknown clientID");
  assert.equal(textOf(admitClose(state, { clientId: "" })), "stan: unknown clientID");
  assert.deepEqual(admitClose(state, { clientId: "me" }), { kind: "disconnect", clientId: "me" });
});
