/** Every task of the status page in a real browser, on a follower of three nodes, with and without the permission. */
import assert from "node:assert/strict";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { connect, nanos, type NatsConnection } from "@nats-io/transport-node";
import axe from "axe-core";
import mqtt from "mqtt";
import { eventually, TEST_TIMEOUT } from "../support/deadline.ts";
import { type Driver, driverOf, SCREENSHOTS } from "../support/monitoring/page_driver.ts";
import { freePorts } from "../support/ports.ts";
import { BrowserPage, hasBrowser } from "../support/processes/browser.ts";
import { type Scenario, scenario } from "../support/scenario.ts";

const MARKUP = `<img src=x onerror=alert(1)>`;
const LOOKS = [false, true].flatMap((dark) => [{ width: 1280, height: 860, dark }, { width: 390, height: 860, dark }]);

const ACCOUNTS = `accounts {
  SHOP { jetstream: enabled, users: [
    { user: server, password: p }
    { user: admin, password: p }
    { user: viewer, password: p, permissions: {
      publish: ["$JS.API.STREAM.INFO.*", "$JS.API.STREAM.MSG.GET.*", "$JS.API.CONSUMER.INFO.>"], subscribe: "_INBOX.>"
    } }
    { user: operator, password: p, permissions: { publish: "_STAN.admin.>", subscribe: "_INBOX.>" } }
    { user: sensor, password: p, permissions: { publish: "sensors.>", subscribe: "_INBOX.>" } }
  ] }
  OTHER { jetstream: enabled, users: [{ user: other, password: p }] }
}`;

async function startShop(fixture: Scenario) {
  const ports = freePorts(6);
  const routes = JSON.stringify(ports.slice(0, 3).map((port) => `nats://127.0.0.1:${port}`));
  const nodes = ["n1", "n2", "n3"].map((name, i) => {
    Deno.writeTextFileSync(
      `${fixture.folder}/${name}.conf`,
      `server_name: ${name}, listen: "127.0.0.1:-1", http: "127.0.0.1:-1"
      jetstream { store_dir: ${name} }
      mqtt { listen: "127.0.0.1:${ports[3 + i]}" }
      cluster { name: shop, listen: "127.0.0.1:${ports[i]}", routes: ${routes} }
      streaming { page_login: true, username: server, password: p }
      ${ACCOUNTS}`,
    );
    return fixture.launch(["-c", `${name}.conf`]);
  });
  const leader = await eventually(() => nodes.find((node) => node.isPromoted), "a leader");
  const clients = await Promise.all(nodes.map(async (node, i) => {
    const options = { user: "admin", pass: "p", name: `service-${i + 1}`, timeout: TEST_TIMEOUT };
    const client = await connect({ servers: await node.natsUrl(), ...options });
    fixture.closeAtEnd(client);
    return client;
  }));
  const base = await nodes.find((node) => node !== leader)!.monitorUrl();
  return { nats: clients[0]!, base, mqttUrl: `mqtt://admin:p@127.0.0.1:${ports[3]}` };
}

/** Adds axe-core to `check`. The looks take turns, unless screenshots are wanted. */
function audited(page: BrowserPage): Driver {
  const driver = driverOf(page);
  let turn = 0;
  const check = async (name: string) => {
    if (turn === 0) await page.evaluate(axe.source);
    turn++;
    for (const look of SCREENSHOTS ? LOOKS : [LOOKS[turn % LOOKS.length]!]) {
      await page.setLook(look);
      await driver.check(name);
      const violations = `axe.run({ preload: false, resultTypes: ["violations"] })
        .then(({ violations }) => violations.map(({ id, nodes }) => [id, nodes[0].html, nodes[0].failureSummary]))`;
      assert.deepEqual([name, await page.evaluate(violations)], [name, []]);
    }
  };
  return { ...driver, check };
}

async function streams({ go, press, fill, shows, lacks, confirm, check }: Driver, nats: NatsConnection) {
  const manager = await jetstreamManager(nats);
  await press("New stream");
  await fill({ Name: "ORDERS", Subjects: "orders.>", "Max age": "7d", Description: MARKUP });
  await shows("nats stream add ORDERS --defaults '--subjects=orders.>' --retention=limits --max-age=7d");
  await check("new-stream");
  await confirm("Create");
  await shows("0 messages");
  await manager.streams.update("ORDERS", { metadata: { owner: "shop" } });
  for (let i = 1; i <= 30; i++) {
    const order = `{"order":${i},"id":12345678901234567890,"note":"${i === 3 ? MARKUP : "one book"}"}`;
    await jetstream(nats).publish(i % 2 === 0 ? "orders.eu" : "orders.us", order, { msgID: `order-${i}` });
  }
  await press("Edit");
  await shows("Saving removes no messages.");
  await manager.streams.update("ORDERS", { max_msgs: 1_000 });
  await press("Save");
  await shows("has changed meanwhile (max_msgs)");
  await press("Cancel");
  await press("Edit");
  await fill({ "Max messages": "500" });
  await shows("Saving removes all but the newest 500 messages.");
  await confirm("Save");
  const { config } = await manager.streams.info("ORDERS");
  assert.deepEqual([config.max_msgs, config.max_age, config.metadata?.owner], [500, nanos(7 * 86_400_000), "shop"]);

  await press("30");
  await shows(`"id": 12345678901234567890,\n`, "Nats-Msg-Id: order-30");
  await check("stream");
  await fill({ Payload: "onerror" });
  await press("Search");
  await shows("1 message");
  await press("Purge …");
  await shows("cannot select by payload");
  await press("Close");
  await press("3");
  await press("Delete message");
  await shows("message 3 on orders.us", "nats stream rmm ORDERS 3");
  await confirm("Delete");
  await shows("0 messages");
  await fill({ Payload: "", Before: "2200-01-01T00:00" });
  await press("Search");
  await shows("25 messages");
  await fill({ Before: "2001-01-01T00:00" });
  await press("Search");
  await lacks("25 messages");
  await go("consumers?stream=ORDERS&before=garbage");
  await shows('"garbage" is not valid');
  await press("Purge …");
  await shows('invalid "before"');
  await press("Close");
  await fill({ Before: "", Subject: "orders.us" });
  await press("Purge …");
  await shows("every message on orders.us", "nats stream purge ORDERS --subject=orders.us --seq=31");
  await jetstream(nats).publish("orders.us", "after the dialog has opened");
  await check("purge");
  await confirm("Purge");
  const { state } = await manager.streams.info("ORDERS", { subjects_filter: ">" });
  assert.deepEqual(state.subjects, { "orders.eu": 15, "orders.us": 1 });
}

async function consumers({ go, press, fill, shows, confirm, check }: Driver, nats: NatsConnection) {
  await press("New consumer");
  await fill({ Name: "billing", Filter: "orders.*", "Ack wait": "1h" });
  await confirm("Create");
  await shows("no message that waits for an ack", "unknown here");
  const consumer = await jetstream(nats).consumers.get("ORDERS", "billing");
  await consumer.next();
  await press("Edit");
  await fill({ "Max ack pending": "1" });
  await confirm("Save");
  await shows(`{"order":2,`, "ack_wait\n1h", "max ack pending", "filter_subject\norders.*");
  await check("consumer");
  await press("Pause");
  await confirm("Pause");
  assert.equal((await consumer.info()).paused, true);
  await press("Resume");
  await confirm("Resume");
  await press("Reset");
  await fill({ Sequence: "20" });
  await confirm("Reset");
  assert.equal((await consumer.next())?.seq, 20);
  await go("consumers");
  await shows("Largest lag", "· max ");
  await check("consumers");
}

async function deadLetters({ go, press, confirm }: Driver, nats: NatsConnection) {
  const { streams, consumers } = await jetstreamManager(nats);
  for (const name of ["JOBS", "DEAD"]) await streams.add({ name, subjects: [`${name}.>`] });
  const metadata = { "nss.dead_letter": "DEAD.jobs" };
  await consumers.add("JOBS", { durable_name: "c", ack_policy: "explicit", max_deliver: 1, metadata });
  const consumer = await jetstream(nats).consumers.get("JOBS", "c");
  for (const job of ["first", "second"]) {
    await jetstream(nats).publish("JOBS.mail", job);
    (await consumer.next())!.nak();
  }
  await go("consumers?stream=DEAD");
  await press("2");
  await press("Publish again");
  await confirm("Requeue");
  assert.equal((await consumer.next())?.string(), "second");
  assert.equal((await streams.info("DEAD")).state.messages, 1);
}

async function buckets({ press, fill, shows, confirm, check }: Driver, nats: NatsConnection) {
  await press("Buckets");
  await press("New bucket");
  await fill({ Name: "config" });
  await confirm("Create");
  await press("Edit");
  await fill({ History: "5", TTL: "1h" });
  await confirm("Save");
  await press("New key");
  await fill({ Key: "shop.motto", Value: MARKUP });
  await confirm("Create");
  const bucket = await new Kvm(nats).open("config");
  assert.deepEqual([(await bucket.get("shop.motto"))?.string(), (await bucket.status()).history], [MARKUP, 5]);
  await shows(MARKUP);
  await check("bucket");
  await press("Edit key shop.motto");
  await bucket.put("shop.motto", "concurrent");
  await press("Save");
  await shows("has changed meanwhile");
  await press("Cancel");
  await press("Search");
  await shows("concurrent");
  await press("Edit key shop.motto");
  await fill({ Value: "größer" });
  await confirm("Save");
  assert.equal((await bucket.get("shop.motto"))?.string(), "größer");
}

async function live({ press, fill, shows, check }: Driver, nats: NatsConnection, mqttUrl: string) {
  nats.subscribe("help.price", {
    callback: (_, asked) => void asked.respond(`{"in":"${asked.headers?.get("Unit")}"}`),
  });
  await press("Live");
  await fill({ Headers: "Unit: EUR", "Subject or": "help.>", Subject: "help.price", Payload: MARKUP });
  await press("Watch");
  await shows("Watching help.>");
  await press("Publish");
  await shows("Sent to help.price", "unconfirmed", "1 received");
  await press("Request");
  await press("2");
  await shows(`"in": "EUR"`, "reply to _INBOX.");
  await check("live");
  for (let i = 0; i < 2_000; i++) nats.publish("help.flood");
  await shows("dropped because");

  const device = await mqtt.connectAsync(mqttUrl);
  try {
    let command: string | undefined;
    device.on("message", (_, payload) => command = String(payload));
    await device.subscribeAsync("door/v1.2/set", { qos: 1 });
    await press("MQTT topics");
    await fill({ "Topic filter": "door/#", Topic: "door/v1.2/set", Delivery: "QoS 1, retained", Payload: "open" });
    await press("Watch");
    await shows("Watching door/#");
    await press("Publish");
    assert.equal(await eventually(() => command, "the command"), "open");
    await device.publishAsync("door/v1.2/state", "ajar");
    await shows("door/v1.2/state", "ajar", "door/v1.2/set", "2 received");
    await press("Retained");
    await shows("Unknown here");
  } finally {
    await device.endAsync(true);
  }
  await press("Connections");
  await shows("service-1", "service-2", "service-3", "on 3 nodes");
  await fill({ Search: "admin" });
  await shows("service-3");
  await check("connections");
}

async function denied({ go, press, fill, shows }: Driver) {
  const fails = async (opener: string, submit: string, subject: string, values = {}) => {
    await press(opener);
    await shows("Cancel");
    await fill(values);
    await press(submit);
    await shows('user "viewer" may not do that', `Publish to "${subject}`);
    await press("Cancel");
  };
  await shows("this node only", "may not do that");
  await go("streams");
  await fails("New stream", "Create", "$JS.API.STREAM.CREATE.X", { Name: "X" });
  await go("buckets");
  await fails("New bucket", "Create", "$JS.API.STREAM.CREATE.KV_X", { Name: "X" });
  await go("consumers?stream=KV_config");
  await fails("New key", "Create", "$KV.config.x", { Key: "x" });
  await fails("Edit key shop.motto", "Save", "$KV.config.shop.motto");
  await fails("Delete key shop.motto", "Delete", "$KV.config.shop.motto");
  await fails("Edit", "Save", "$JS.API.STREAM.UPDATE.KV_config");
  await fails("Delete", "Delete", "$JS.API.STREAM.DELETE.KV_config");
  await go("consumers?stream=ORDERS&text=order-28&filter=orders.eu&before=2200-01-01T00:00");
  await shows("1 message");
  await press("28");
  await fails("Delete message", "Delete", "$JS.API.STREAM.MSG.DELETE.ORDERS");
  await fill({ Payload: "" });
  await fails("Purge …", "Purge", "$JS.API.STREAM.PURGE.ORDERS");
  await fails("Edit", "Save", "$JS.API.STREAM.UPDATE.ORDERS");
  await fails("Delete", "Delete", "$JS.API.STREAM.DELETE.ORDERS");
  await fails("New consumer", "Create", "$JS.API.CONSUMER.CREATE.ORDERS.x", { Name: "x" });
  await press("billing");
  for (const verb of ["Pause", "Reset", "Delete"]) await fails(verb, verb, `$JS.API.CONSUMER.${verb.toUpperCase()}`);
  await fails("Edit", "Save", "$JS.API.CONSUMER.CREATE.ORDERS.billing");
  await go("consumers?stream=DEAD");
  await press("1");
  await fails("Publish again", "Requeue", "_STAN.admin.test-cluster.channel.requeue");
  for (
    const [subject, verb, more] of [["a", "Publish", ""], ["b", "Request", ""], ["c", "Publish", "&mqtt=1"]] as const
  ) {
    await go(`live?to=${subject}&watch=${subject}${more}`);
    await shows("New messages appear here.");
    await press(verb);
    await press("Watch");
    await shows(`Publish to "${subject}"`, `Subscription to "${subject}"`);
  }
}

async function purgeByAdminCommand({ go, press, shows, confirm }: Driver, nats: NatsConnection) {
  await go("consumers?stream=JOBS");
  await shows("JOBS.mail");
  await press("Purge …");
  await confirm("Purge");
  assert.equal((await (await jetstreamManager(nats)).streams.info("JOBS")).state.messages, 0);
}

async function otherAccount({ go, press, fill, shows, confirm, text }: Driver) {
  await go("streams");
  await press("New stream");
  await fill({ Name: "ORDERS", Subjects: "orders.>" });
  await confirm("Create");
  await shows("0 messages", "Delete");
  await go("consumers?stream=ORDERS");
  await shows("Only users of account SHOP can change this.");
  assert.doesNotMatch(await text(), /Delete|Edit|one book/);
}

async function deletions({ go, press, shows, confirm }: Driver, nats: NatsConnection) {
  await press("billing");
  await shows("Settings");
  await press("Delete");
  await confirm("Delete");
  await shows("This stream has no consumers.");
  await press("Delete");
  await shows("now has 16 messages", "nats stream rm ORDERS");
  await confirm("Delete");
  await go("consumers?stream=KV_config");
  await press("Delete key shop.motto");
  await confirm("Delete");
  assert.equal((await (await new Kvm(nats).open("config")).get("shop.motto"))?.operation, "DEL");
  await press("Delete");
  await confirm("Delete");
  const names = await (await jetstreamManager(nats)).streams.names().next();
  assert.deepEqual(names.filter((name) => !name.startsWith("$")), ["DEAD", "JOBS"]);
}

scenario("an administrator does each task on the status page, and other users are denied it", async (fixture) => {
  const { nats, base, mqttUrl } = await startShop(fixture);
  const page = await BrowserPage.open(`${base}/#streams`, LOOKS[0]!);
  fixture.finally(() => page.close());
  const driver = audited(page);
  const become = async (user: string) => {
    await driver.press("Sign out");
    await driver.signIn(user, "p");
  };
  await driver.signIn("admin", "p");
  assert.match(await page.evaluate("document.title") as string, /^n\d · shop$/);
  for (const task of [streams, consumers, deadLetters, buckets, live]) await task(driver, nats, mqttUrl);
  await become("viewer");
  await denied(driver);
  await become("sensor");
  await driver.go("consumers?stream=ORDERS&text=book");
  await driver.shows('user "sensor" may not do that');
  await become("operator");
  await purgeByAdminCommand(driver, nats);
  await become("other");
  await otherAccount(driver);
  await become("admin");
  await deletions(driver, nats);
  // A refresh that is in flight at a sign-out gets 401.
  assert.deepEqual(page.complaints.filter((text) => !/status of 40[13]/.test(text)), []);
  assert.deepEqual([...page.origins], [base]);
}, { ignore: !hasBrowser });
