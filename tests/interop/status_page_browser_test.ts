/** The status page in a real browser, with 1,000 streams and 100,000 keys. Skipped when Chromium is not installed. */
import assert from "node:assert/strict";
import { AckPolicy, jetstream, jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { Objm } from "@nats-io/obj";
import { connect, nanos, type NatsConnection } from "@nats-io/transport-node";
import { BrowserPage, hasBrowser } from "../support/processes/browser.ts";
import { type Driver, driverOf } from "../support/monitoring/page_driver.ts";
import { TEST_TIMEOUT } from "../support/deadline.ts";
import { scenario } from "../support/scenario.ts";

const MARKUP = `<img src=x onerror=alert(1)>`;
const MARKUP_NAME = `<svg"onload=alert(1)`;
const STREAMS = 1_000;
const KEYS = 100_000;

const keyOf = (i: number) => `user.${String(i).padStart(6, "0")}`;

async function populate(nats: NatsConnection): Promise<void> {
  const manager = await jetstreamManager(nats, { timeout: TEST_TIMEOUT });
  const client = jetstream(nats, { timeout: TEST_TIMEOUT });
  await manager.streams.add({ name: "ORDERS", subjects: ["orders.>"], max_bytes: 2 ** 30, max_age: nanos(86_400_000) });
  await manager.streams.add({ name: "ORDERS_BACKUP", mirror: { name: "ORDERS" } });
  await manager.streams.add({ name: MARKUP_NAME, subjects: [`<b.${"long".repeat(40)}.*`], description: MARKUP });
  for (let from = 3; from < STREAMS; from += 100) {
    const numbers = Array.from({ length: Math.min(100, STREAMS - from) }, (_, i) => from + i);
    await Promise.all(numbers.map((i) => manager.streams.add({ name: `sensor_${i}`, subjects: [`sensor.${i}.*`] })));
  }
  for (let i = 1; i <= 60; i++) await client.publish(i % 2 === 0 ? "orders.eu" : "orders.us", `order ${i} ${MARKUP}`);
  const config = { durable_name: "billing", ack_policy: AckPolicy.Explicit, ack_wait: nanos(100) };
  await manager.consumers.add("ORDERS", config);
  await (await client.consumers.get("ORDERS", "billing")).next();

  const bucket = await new Kvm(client).create("users", { history: 5, timeout: TEST_TIMEOUT });
  for (let i = 0; i < KEYS; i++) {
    if (i % 2_000 === 1_999) await bucket.put(keyOf(i), `value ${i}`);
    else nats.publish(`$KV.users.${keyOf(i)}`, `value ${i}`);
  }
  await bucket.put(keyOf(0), MARKUP);
  await bucket.delete(keyOf(1));
  const store = await new Objm(nats).create("files");
  await store.putBlob({ name: `${MARKUP}.pdf`, description: "An invoice" }, new Uint8Array(300 * 1024));
}

/** A search that has timed out on a busy machine is repeated. */
const complete = (summary: string) =>
  `(() => {
    const text = document.body.innerText;
    if (!text.includes("The search timed out")) return text.includes(${JSON.stringify(summary)});
    document.querySelector("#messages").lastChild.replaceChildren();
    document.querySelector("#messages form").requestSubmit();
  })()`;

async function visitLists({ go, text, shows, press, fill, check }: Driver): Promise<void> {
  await shows("1 consumer is stalled", "1 – 50 of 1,000", MARKUP_NAME, "mirror of ORDERS (lag 0)", "1.0 GiB · 1 d");
  assert.doesNotMatch(await text(), /All is well|\$JS\.|Gateways|channels are in use/);
  await check("streams");
  await press("Next");
  await shows("51 – 100 of 1,000");
  await fill({ Search: "sensor.999." });
  await shows("sensor_999");
  await go("consumers");
  await shows("billing", "No pull request is waiting. 59 messages are undelivered.", "Start a worker.");
  await check("consumers");
  await go("connections");
  await shows("order-service");
  await check("connections");
  await go("buckets");
  await shows("100K");
  await check("buckets");
  await press("users");
  await shows("Sign in to browse");
  assert.doesNotMatch(await text(), /user\.0/);
}

async function visitContents({ go, text, shows, until, signIn, press, fill, check }: Driver): Promise<void> {
  await signIn("op", "secret");
  await until(complete("100,000 keys"), "all keys");
  await shows(keyOf(24), MARKUP, "deleted");
  await check("keys");
  await press("Next");
  await shows(keyOf(49));
  await fill({ "Search keys": "r.00000" });
  await press("Search");
  await until(complete("10 keys"), "ten keys");
  await press(keyOf(0));
  await shows("2 messages", MARKUP, "value 0");
  await check("history");

  await go("objects");
  await press("files");
  await shows(`${MARKUP}.pdf`, "An invoice", "300 KiB");
  await check("objects");

  await go("consumers?stream=ORDERS");
  await shows(`order 60 ${MARKUP}`, "order 36");
  await check("stream");
  await press("Subjects");
  await shows("2 subjects");
  await press("orders.us");
  await shows("order 59", "order 11");
  await press("Next");
  await shows("5 messages", "order 9 ");
  await press("Sign out");
  await shows("Sign in to browse");
  assert.doesNotMatch(await text(), /order 9 /);
}

scenario("the status page shows 1,000 streams and 100,000 keys on a desktop and on a phone", async (fixture) => {
  Deno.writeTextFileSync(
    `${fixture.folder}/users.conf`,
    `streaming { page_login: true, username: "server", password: "s" }
    authorization { users: [{ user: server, password: s }, { user: op, password: secret }] }`,
  );
  const { url, server } = await fixture.server(["-c", "users.conf", "-js", "-m", "-1"]);
  const base = await server.monitorUrl();
  const nats = await connect({ servers: url, user: "op", pass: "secret", name: "order-service", timeout: 30_000 });
  fixture.finally(() => nats.close());
  await populate(nats);

  for (const screen of [{ width: 1280, height: 800 }, { width: 360, height: 1100, dark: true }]) {
    const page = await BrowserPage.open(`${base}/`, screen);
    try {
      const driver = driverOf(page);
      await visitLists(driver);
      await visitContents(driver);
      assert.deepEqual(page.complaints, []);
      assert.deepEqual([...page.origins], [base]);
    } finally {
      await page.close();
    }
  }
}, { ignore: !hasBrowser });
