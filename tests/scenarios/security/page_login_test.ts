/** Signing in on the status page, from a browser and with forged requests. */
import assert from "node:assert/strict";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect, headers } from "@nats-io/transport-node";
import { hashSync } from "bcryptjs";
import { BrowserPage, hasBrowser } from "../../support/processes/browser.ts";
import { driverOf } from "../../support/monitoring/page_driver.ts";
import { freePort } from "../../support/ports.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";

const MARKUP = `<img src=x onerror=alert(1)>`;
const CHANNEL = `<b"onclick=alert(2)`;

/** Writes a users file with an operator, whose password is hashed, and a user who may only be a client. */
function usersFile(fixture: Scenario): string {
  Deno.writeTextFileSync(
    `${fixture.folder}/users.conf`,
    `streaming { page_login: true, username: "server", password: "s" }
    authorization { users: [
      { user: server, password: s }
      { user: op, password: "${hashSync("secret", 4)}" }
      { user: app, password: a, permissions: { publish: ["_STAN.pub.>", "_STAN.discover.>", "_STAN.sub.>", "_STAN.>"], subscribe: ">" } }
    ] }`,
  );
  return "users.conf";
}

async function guarded(fixture: Scenario) {
  const port = freePort();
  const { url } = await fixture.server(["-c", usersFile(fixture), "-m", String(port)]);
  const client = await fixture.client(url.replace("//", "//op:secret@"), "me");
  return { client, base: `http://127.0.0.1:${port}` };
}

interface Asked {
  readonly body?: object;
  readonly headers?: Readonly<Record<string, string>>;
}

/** By default, sends the request as the page at `base` would. */
async function post(base: string, path: string, { body = {}, headers = {} }: Asked) {
  const own = { "Content-Type": "application/json", "Origin": base };
  const response = await fetch(`${base}/streaming/${path}`, {
    method: "POST",
    headers: { ...own, ...headers },
    body: JSON.stringify(body),
  });
  const cookie = response.headers.get("Set-Cookie") ?? "";
  return { status: response.status, cookie, json: await response.json() };
}

scenario("a correct sign-in logs no error, and none succeeds once the users are gone", async (fixture) => {
  const { base } = await guarded(fixture);
  const [server] = fixture.servers;
  const login = async (password: string) => (await post(base, "login", { body: { user: "op", password } })).status;
  assert.equal(await login("secret"), 200);
  await server!.line(/has signed in/);
  assert.deepEqual(server!.lines.filter((line) => line.includes("[ERR]")), []);
  Deno.writeTextFileSync(`${fixture.folder}/users.conf`, "streaming { page_login: true }");
  server!.signal("SIGHUP");
  await server!.line(/Reloaded server configuration/);
  assert.equal(await login("any"), 403);
});

scenario("only users can sign in, other sites cannot, and NATS permissions apply", async (fixture) => {
  const { client, base } = await guarded(fixture);
  await client.publishMany("orders", 5);
  const login = (user: string, password: string, headers = {}) =>
    post(base, "login", { body: { user, password }, headers });
  assert.deepEqual([(await login("op", "wrong")).status, (await login("", "")).status], [401, 401]);
  assert.equal((await login("op", "secret", { Origin: "http://evil.example" })).status, 403);
  assert.equal((await login("op", "secret", { Origin: "" })).status, 403);
  assert.equal((await login("op", "secret", { "Sec-Fetch-Site": "same-site" })).status, 403);
  assert.equal((await login("op", "secret", { "Content-Type": "text/plain" })).status, 415);

  const { status, cookie, json } = await login("op", "secret");
  assert.deepEqual([status, json], [200, { user: "op" }]);
  assert.match(cookie, /^nss_session_\d+=[0-9a-f]{64}; Path=\/; Max-Age=28800; HttpOnly; SameSite=Strict$/);
  const order = (name: string, request: object, from = cookie) =>
    post(base, "order", { body: { order: name, request }, headers: { Cookie: from.split(";")[0]! } });
  const { json: { messages } } = await order("channel.messages", { channel: "orders", from: 2, to: 3 });
  assert.deepEqual(
    messages.map(({ sequence, bytes }: { sequence: number; bytes: string }) => [sequence, atob(bytes)]),
    [
      [2, "2"],
      [3, "3"],
    ],
  );
  assert.equal(
    (await order("channel.messages", { channel: "orders", from: 2, to: 3 }, cookie.replace("=", "=0"))).status,
    401,
  );
  assert.equal((await order("channel.rm", { channel: "orders" })).status, 400);
  assert.equal((await order("channel.purge", { channel: "none", before: 2 })).status, 409);

  const app = await login("app", "a");
  const denied = await order("channel.messages", { channel: "orders", from: 1, to: 1 }, app.cookie);
  assert.equal(denied.status, 403);
  assert.match(denied.json.error, /^user "app" may not do that: .*"_STAN.admin.test-cluster.channel.messages"/);
  await post(base, "logout", { headers: { Cookie: cookie.split(";")[0]! } });
  assert.equal((await order("channel.info", { channel: "orders" })).status, 401);
});

scenario("without users nobody signs in", async (fixture) => {
  const port = freePort();
  await fixture.server(["-page_login", "-m", String(port)]);
  const { status, json } = await post(`http://127.0.0.1:${port}`, "login", { body: { user: "a", password: "b" } });
  assert.deepEqual([status, json.error], [403, "NATS asks nobody for a password: it has no users"]);
});

scenario("a user signs in, sees messages as text, JSON and bytes, purges, and evicts a client", async (fixture) => {
  const { client, base } = await guarded(fixture);
  for (const text of [MARKUP, `{"a":["${MARKUP}"]}`]) await client.publish(CHANNEL, text);
  const page = await BrowserPage.open(`${base}/#subscriptions?${new URLSearchParams({ channel: CHANNEL })}`, {
    ...{ width: 1100, height: 900 },
  });
  const { shows, press, fill, signIn, confirm } = driverOf(page);
  try {
    await signIn("op", "secret");
    await shows(MARKUP);
    await press("2");
    await shows(`"a": [\n    "${MARKUP}"`);
    await press("hex");
    await shows("3c 69 6d 67 20");
    await press("Purge …");
    await fill({ "Up to": "1" });
    await confirm("Purge");
    await shows("1 message");
    await page.evaluate(`location.hash = "clients"`);
    await shows("127.0.0.1:");
    await press("Evict");
    await shows("Disconnect client me?");
    await press("Evict");
    await shows("There are no clients.");
    await press("Sign out");
    await shows("Sign in");
    assert.deepEqual(page.complaints, []);
    assert.deepEqual([...page.origins], [base]);
    assert.equal(await page.evaluate("document.querySelectorAll('img').length"), 0);
  } finally {
    await page.close();
  }
}, { ignore: !hasBrowser });

scenario("headers and names with markup stay text, and a subscription can be repositioned", async (fixture) => {
  const port = freePort();
  const { url } = await fixture.server(["-c", usersFile(fixture), "-js", "-m", String(port)]);
  const client = await fixture.client(url.replace("//", "//op:secret@"), "me");
  await client.publishMany("orders", 5);
  const durable = await client.subscribe("orders", { start: "first", durable: MARKUP });
  await durable.take(5);
  await client.publishMany("other", 3);
  await client.subscribe("other", { start: "first", manualAcks: true, maxInFlight: 1 });

  const nats = await connect({ servers: url, user: "op", pass: "secret" });
  fixture.finally(() => nats.close());
  await (await jetstreamManager(nats)).streams.add({ name: "orders", subjects: ["orders"] });
  const marked = headers();
  marked.set("X-<img", MARKUP);
  await jetstream(nats).publish("orders", "6", { headers: marked });
  await durable.take(1);

  const base = `http://127.0.0.1:${port}`;
  const page = await BrowserPage.open(`${base}/#subscriptions?sort=lag`, { width: 1100, height: 900 });
  const { shows, press, fill, signIn, until } = driverOf(page);
  try {
    await until(
      `[...document.querySelectorAll("#rows td:first-child > :first-child")].map((each) => each.textContent).join() === "other,orders"`,
      "the order by lag",
    );
    await shows(`durable ${MARKUP}`);
    await page.evaluate(`location.hash = "subscriptions?channel=orders"`);
    await signIn("op", "secret");
    await press("6");
    await shows(`X-<img: ${MARKUP}`);
    await press("Reset");
    await shows("of channel orders at which sequence?");
    await fill({ Sequence: "4" });
    await press("Reset");
    assert.deepEqual((await durable.take(3)).map(({ sequence }) => sequence), [4, 5, 6]);
    assert.equal(await page.evaluate("document.querySelectorAll('img').length"), 0);
    assert.deepEqual(page.complaints, []);
  } finally {
    await page.close();
  }
}, { ignore: !hasBrowser });

scenario("a page without users offers no sign-in", async (fixture) => {
  const port = freePort();
  const { url } = await fixture.server(["-m", String(port)]);
  await (await fixture.client(url, "me")).publish("orders", MARKUP);
  const base = `http://127.0.0.1:${port}`;
  const page = await BrowserPage.open(`${base}/#subscriptions?channel=orders`, { width: 1100, height: 900 });
  try {
    await driverOf(page).shows("There are no subscriptions.");
    const text = await page.evaluate("document.body.innerText") as string;
    assert.doesNotMatch(text, /Sign in|Purge|Refresh|onerror/);
    assert.equal((await fetch(`${base}/streaming/login`, { method: "POST", headers: { Origin: base } })).status, 404);
  } finally {
    await page.close();
  }
}, { ignore: !hasBrowser });

scenario("a user sends the dead letters of a stream back", async (fixture) => {
  const port = freePort();
  const { url } = await fixture.server(["-c", usersFile(fixture), "-js", "-m", String(port)]);
  const nats = await connect({ servers: url, user: "op", pass: "secret" });
  fixture.finally(() => nats.close());
  const { streams, consumers } = await jetstreamManager(nats);
  for (const name of ["JOBS", "DEAD"]) await streams.add({ name, subjects: [`${name}.>`] });
  const metadata = { "nss.dead_letter": "DEAD.jobs" };
  await consumers.add("JOBS", { durable_name: "c", ack_policy: "explicit", max_deliver: 1, metadata });
  await jetstream(nats).publish("JOBS.mail", "hello");
  const consumer = await jetstream(nats).consumers.get("JOBS", "c");
  (await consumer.next())!.nak();

  const page = await BrowserPage.open(`http://127.0.0.1:${port}/#consumers?stream=DEAD`, { width: 1100, height: 900 });
  const { shows, press, signIn, confirm } = driverOf(page);
  try {
    await signIn("op", "secret");
    await press("1");
    await shows("Dead-Letter-Subject: JOBS.mail");
    await press("Requeue dead letters …");
    await confirm("Requeue");
    const again = await consumer.next();
    assert.deepEqual([again?.seq, again?.subject, again?.string()], [2, "JOBS.mail", "hello"]);
    await shows("0 messages");
    assert.deepEqual(page.complaints, []);
  } finally {
    await page.close();
  }
}, { ignore: !hasBrowser });
