/** Deny lists on every path that a message can take: live or stored, local or imported, across servers. */
import assert from "node:assert/strict";
import { connect, headers, type NatsConnection } from "@nats-io/transport-node";
import type { EmbeddedNatsOptions } from "../../../src/nats/embedded/mod.ts";
import { optionsFrom } from "../../support/nats/configured_nats.ts";
import { deadline, eventually, TEST_TIMEOUT } from "../../support/deadline.ts";
import { startEmbedded } from "../../support/nats/embedded_nats.ts";
import { freePorts } from "../../support/ports.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";
import { outcomeOf } from "./operations.ts";
import type { Json } from "./virtual_jetstream.ts";

const SECRET = "pay.geheim-ü";
const OPEN = "pay.open";
/** The subjects that readers publish to. Account B imports them as a service. */
const [SECRET_ORDER, OPEN_ORDER] = ["order.geheim-ü", "order.open"];

/** The role, its queue group, and whether it may receive {@link SECRET}. */
const READERS: readonly (readonly [role: string, queue: string | undefined, receives: boolean])[] = [
  ["owner", undefined, true],
  ["clerk", undefined, false],
  ["clerk", "clerks", false],
  ["worker", "workers", false],
  ["worker", "others", true],
  ["worker", undefined, true],
];

function accounts(more = ""): string {
  const users = (account: string) =>
    `users: [
      { user: ${account}.owner, password: p }
      { user: ${account}.clerk, password: p, permissions: {
        subscribe: { deny: ["${SECRET}"] }, publish: { deny: ["${SECRET_ORDER}"] }
      } }
      { user: ${account}.worker, password: p, permissions: { subscribe: { deny: ["${SECRET} workers"] } } }
    ]`;
  return `accounts {
    A: { ${more} ${users("A")}, exports: [{ stream: "pay.>" }, { stream: "feed.>" }, { service: "order.>" }] }
    B: { ${users("B")}, imports: [
      { stream: { account: A, subject: "pay.>" } }, { stream: { account: A, subject: "feed.>" } }
      { service: { account: A, subject: "order.>" } }
    ] }
  }\n`;
}

/** The hub, a server of its cluster, and leaf nodes that log in as an owner or as a clerk, of account A or B. */
type Place = "hub" | "route" | "leaf" | "deniedLeaf" | "importingLeaf" | "deniedImportingLeaf";

async function startServers(fixture: Scenario): Promise<Record<Place, string>> {
  const [route, leaf] = freePorts(2);
  Deno.writeTextFileSync(
    `${fixture.folder}/hub.conf`,
    `${accounts("jetstream: enabled,")}jetstream: enabled
    cluster { name: c, listen: "127.0.0.1:${route}" }
    leafnodes { listen: "127.0.0.1:${leaf}" }`,
  );
  const { url } = await fixture.server(["-c", "hub.conf"]);
  const neighbour = async (config: string, more: Partial<EmbeddedNatsOptions> = {}): Promise<string> => {
    const server = await startEmbedded({ ...optionsFrom(accounts() + config), ...more, host: "127.0.0.1", port: 0 });
    fixture.finally(() => server.close());
    return server.url;
  };
  const leafAs = (user: string) =>
    neighbour("", { leafNodes: { remotes: [{ urls: [`nats-leaf://${user}:p@127.0.0.1:${leaf}`], account: "A" }] } });
  return {
    hub: url,
    route: await neighbour(`cluster { name: c, listen: "127.0.0.1:-1", routes: ["nats://127.0.0.1:${route}"] }`),
    leaf: await leafAs("A.owner"),
    deniedLeaf: await leafAs("A.clerk"),
    importingLeaf: await leafAs("B.owner"),
    deniedImportingLeaf: await leafAs("B.clerk"),
  };
}

/** Publishes to both subjects with a forged header, and checks what a subscriber and a stream of account A get. */
async function checkPublish(owner: NatsConnection, writer: NatsConnection, mayPublish: boolean, what: string) {
  const [seen, id] = [[] as string[], crypto.randomUUID()];
  const subscription = owner.subscribe("order.*", {
    callback: (_, message) => {
      if (message.string() === id) seen.push(message.subject);
      // A leaf node is a server: it sets the header itself after it has removed its client's.
      if (message.headers?.get("Nats-Request-Info").includes("forged")) seen.push("a forged header");
    },
  });
  await eventually(async () => await outcomeOf(writer, "order.ready", {}) === "done" || undefined, what);
  await outcomeOf(owner, "$JS.API.STREAM.PURGE.ORDERS");
  const forged = headers();
  forged.set("Nats-Request-Info", '{"acc":"forged"}');
  writer.publish(SECRET_ORDER, id, { headers: forged });
  await writer.request(OPEN_ORDER, id, { headers: forged, timeout: TEST_TIMEOUT });
  const info = await owner.request("$JS.API.STREAM.INFO.ORDERS", '{"subjects_filter":">"}', { timeout: TEST_TIMEOUT });
  const expected = mayPublish ? [SECRET_ORDER, OPEN_ORDER] : [OPEN_ORDER];
  assert.deepEqual(seen, expected, what);
  assert.deepEqual(Object.keys(info.json<Json>().state.subjects).sort(), expected, what);
  subscription.unsubscribe();
}

scenario("a deny list holds for the subject and queue group that the client sees, on every path", async (fixture) => {
  const urls = await startServers(fixture);
  const login = async (servers: string, user: string): Promise<NatsConnection> => {
    const connection = await connect({ servers, user, pass: "p", reconnect: false, noRandomize: true });
    fixture.finally(() => connection.close());
    return connection;
  };
  const owner = await login(urls.hub, "A.owner");
  assert.equal(await outcomeOf(owner, "$JS.API.STREAM.CREATE.PAY", { name: "PAY", subjects: ["pay.*"] }), "done");
  for (const subject of [SECRET, OPEN]) await outcomeOf(owner, subject, {});
  assert.equal(await outcomeOf(owner, "$JS.API.STREAM.UPDATE.PAY", { name: "PAY", subjects: ["unused"] }), "done");
  assert.equal(
    await outcomeOf(owner, "$JS.API.STREAM.CREATE.ORDERS", { name: "ORDERS", subjects: ["order.*"] }),
    "done",
  );
  let count = 0;
  for (const [place, url] of Object.entries(urls)) {
    for (const account of ["A", "B"]) {
      for (const [role, queue, mayReceive] of READERS) {
        const reader = await login(url, `${account}.${role}`);
        const id = `c${++count}`;
        const expected = mayReceive && !place.startsWith("denied") ? [SECRET, OPEN] : [OPEN];
        /** The messages are sent in order, so the open one ends the trial. */
        const check = async (pattern: string, send: () => unknown) => {
          const what = `${account}.${role} in group ${queue} on ${pattern}, ${place}`;
          const seen: string[] = [];
          const ended = Promise.withResolvers<void>();
          const callback = (_: unknown, { subject }: { subject: string }): void => {
            seen.push(subject);
            if (subject === OPEN) ended.resolve();
          };
          const subscription = reader.subscribe(pattern, { callback, ...(queue === undefined ? {} : { queue }) });
          // Interest travels in order, so the hub knows the subscription once it knows this later one.
          const mark = `feed.mark.${id}.${pattern.replaceAll("*", "_")}`;
          const marked = reader.subscribe(mark, { callback: () => {} });
          await reader.flush();
          await eventually(async () => {
            owner.publish(mark);
            await owner.flush();
            await reader.flush();
            return marked.getReceived() > 0 || undefined;
          }, what);
          await send();
          await deadline(ended.promise, () => new Error(`${what}: ${OPEN} did not arrive`));
          assert.deepEqual(seen, expected, what);
          subscription.unsubscribe();
        };
        const push = (name: string) => async () => {
          const config = { name, deliver_subject: `feed.${id}.${name}`, deliver_group: queue, ack_policy: "none" };
          const body = { stream_name: "PAY", config };
          assert.equal(await outcomeOf(owner, `$JS.API.CONSUMER.CREATE.PAY.${name}`, body), "done");
        };
        const pull = (name: string) => async () => {
          const body = { stream_name: "PAY", config: { name, ack_policy: "none" } };
          assert.equal(await outcomeOf(owner, `$JS.API.CONSUMER.CREATE.PAY.${name}`, body), "done");
          owner.publish(`$JS.API.CONSUMER.MSG.NEXT.PAY.${name}`, "2", { reply: `feed.${id}.${name}` });
        };
        await check("pay.*", () => [SECRET, OPEN].forEach((subject) => owner.publish(subject)));
        await check(`feed.${id}.push${id}`, push(`push${id}`));
        await check(`feed.${id}.*`, pull(`pull${id}`));
        if (queue === undefined) {
          const mayPublish = role !== "clerk" && !place.startsWith("denied");
          await checkPublish(owner, reader, mayPublish, `${account}.${role} publishes, ${place}`);
        }
        await reader.close();
      }
    }
  }
});
