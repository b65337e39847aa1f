/**
 * Who may do what: every API subject and every field that names a subject, on the server, across a route and across a
 * leaf.
 */
import assert from "node:assert/strict";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import type { EmbeddedNatsOptions } from "../../../src/nats/embedded/mod.ts";
import { ConnectRequest, SubscriptionRequest } from "../../../src/protocol/client_messages.ts";
import { optionsFrom } from "../../support/configured_nats.ts";
import { eventually } from "../../support/deadline.ts";
import { startEmbedded } from "../../support/embedded_nats.ts";
import { freePorts } from "../../support/ports.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";
import type { Json } from "./virtual_jetstream.ts";

const STREAM = { name: "S", subjects: ["app.s.*"], allow_direct: true };
const CONSUMER = {
  stream_name: "S",
  config: { durable_name: "c", ack_policy: "explicit", filter_subject: "app.s.1" },
};

/**
 * Each operation with a valid request, and the error of one that a standalone server or this consumer cannot carry out.
 */
const OPERATIONS: readonly (readonly [subject: string, body?: object, errorCode?: number])[] = [
  ["INFO"],
  ["STREAM.NAMES"],
  ["STREAM.LIST"],
  ["STREAM.CREATE.S", STREAM],
  ["STREAM.UPDATE.S", STREAM],
  ["STREAM.INFO.S"],
  ["STREAM.MSG.GET.S", { seq: 1 }],
  ["DIRECT.GET.S", { seq: 1 }],
  ["DIRECT.GET.S.app.s.1"],
  ["CONSUMER.CREATE.S", { stream_name: "S", config: {} }],
  ["CONSUMER.CREATE.S.c", CONSUMER],
  ["CONSUMER.CREATE.S.c.app.s.1", CONSUMER],
  ["CONSUMER.DURABLE.CREATE.S.c", CONSUMER],
  ["CONSUMER.NAMES.S"],
  ["CONSUMER.LIST.S"],
  ["CONSUMER.INFO.S.c"],
  ["CONSUMER.MSG.NEXT.S.c", { batch: 1 }],
  ["CONSUMER.PAUSE.S.c", {}],
  ["CONSUMER.UNPIN.S.c", { group: "g" }, 10160],
  ["CONSUMER.LEADER.STEPDOWN.S.c", {}, 10010],
  ["STREAM.LEADER.STEPDOWN.S", {}, 10010],
  ["CONSUMER.DELETE.S.c"],
  ["STREAM.MSG.DELETE.S", { seq: 1 }],
  ["STREAM.PURGE.S"],
  ["STREAM.DELETE.S"],
];
/** With one more token this subject names the consumer, which is an operation of its own. */
const EXTENSIBLE = "CONSUMER.CREATE.S";

const ADMIN = "_STAN.admin.test-cluster.channel.ls";
const RESERVED = [ADMIN, "_STAN.raft.test-cluster.who", "$SYS.REQ.SERVER.PING"];

/** A way to reach JetStream. A leaf node reaches it only by its domain. */
interface Path {
  readonly name: string;
  readonly api: string;
  login(user: string): Promise<NatsConnection>;
}

function accounts(api: string, more = ""): string {
  const user = (name: string, publish: string) =>
    `{ user: ${name}, password: p, permissions: { publish: ${publish} } }`;
  const users = OPERATIONS.flatMap(([subject], i) => [
    user(`allowed${i}`, `["${api}.${subject}"]`),
    user(`denied${i}`, `{ deny: ["${api}.${subject}"] }`),
  ]);
  const app = user("app", `["${api}.>", "$JS.ACK.>", "app.>", "_STAN.discover.>", "_STAN.sub.>"]`);
  return `accounts {
    A: { ${more} users: [ { user: owner, password: p }, ${app}, ${users.join(", ")} ] }
    B: { users: [ { user: other, password: p } ] }
  }\n`;
}

async function startPaths(fixture: Scenario): Promise<readonly Path[]> {
  const [route, leaf] = freePorts(2);
  Deno.writeTextFileSync(
    `${fixture.folder}/hub.conf`,
    `${accounts("$JS.API", "jetstream: enabled,")}jetstream { domain: hub }
    cluster { name: c, listen: "127.0.0.1:${route}" }
    leafnodes { listen: "127.0.0.1:${leaf}" }
    streaming { username: owner, password: p }`,
  );
  const { url } = await fixture.server(["-c", "hub.conf"]);
  const neighbour = async (config: string, more: Partial<EmbeddedNatsOptions> = {}): Promise<string> => {
    const server = await startEmbedded({ ...optionsFrom(config), ...more, host: "127.0.0.1", port: 0 });
    fixture.finally(() => server.close());
    return `nats://127.0.0.1:${server.address.port}`;
  };
  const remotes = Object.entries({ A: "owner", B: "other" })
    .map(([account, user]) => ({ urls: [`nats-leaf://${user}:p@127.0.0.1:${leaf}`], account }));
  const routed = await neighbour(
    `${accounts("$JS.API")}cluster { name: c, listen: "127.0.0.1:-1", routes: ["nats://127.0.0.1:${route}"] }`,
  );
  const leafed = await neighbour(accounts("$JS.hub.API"), { leafNodes: { remotes } });
  const pathOf = (name: string, servers: string, api: string): Path => ({
    ...{ name, api },
    async login(user) {
      const connection = await connect({ servers, user, pass: "p", reconnect: false, noRandomize: true });
      fixture.finally(() => connection.close());
      return connection;
    },
  });
  return [
    pathOf("on the server", url, "$JS.API"),
    pathOf("across a route", routed, "$JS.API"),
    pathOf("across a leaf connection", leafed, "$JS.hub.API"),
  ];
}

/** Returns `done`, the code of an API error, or why there was no result. */
async function outcomeOf(connection: NatsConnection, subject: string, body?: object): Promise<number | string> {
  try {
    const reply = await connection.request(subject, body === undefined ? "" : JSON.stringify(body), {
      timeout: 60_000,
      noMux: true,
    });
    return reply.headers?.hasError ? `status ${reply.headers.code}` : reply.json<Json>().error?.err_code ?? "done";
  } catch (error) {
    if (/permission/i.test(String(error))) return "denied";
    if (/no responders/i.test(String(error))) return "no responders";
    throw error;
  }
}

async function checkOperations(owner: NatsConnection, { name, api, login }: Path): Promise<void> {
  assert.equal(await outcomeOf(owner, "$JS.API.STREAM.CREATE.S", STREAM), "done");
  assert.equal(await outcomeOf(owner, "$JS.API.CONSUMER.CREATE.S.c", CONSUMER), "done");
  assert.equal(await outcomeOf(owner, "app.s.1", {}), "done");
  const other = await login("other");
  for (const [i, [operation, body, errorCode = "done"]] of OPERATIONS.entries()) {
    const [subject, what] = [`${api}.${operation}`, `${operation} ${name}`];
    const [allowed, denied] = await Promise.all([login(`allowed${i}`), login(`denied${i}`)]);
    assert.equal(await outcomeOf(denied, subject, body), "denied", what);
    if (operation !== EXTENSIBLE) {
      assert.notEqual(await outcomeOf(denied, `${subject}.x`, body), errorCode, `${what}, extended`);
    }
    if (name === "on the server") {
      assert.equal(await outcomeOf(denied, `$JS.hub.API.${operation}`, body), "denied", what);
    }
    assert.ok(["no responders", 10039].includes(await outcomeOf(other, subject, body)), `${what}, in another account`);
    assert.equal(await outcomeOf(allowed, subject, body), errorCode, what);
    await Promise.all([allowed.close(), denied.close()]);
  }
}

/**
 * Each entry makes the server send something to `target`. `id` is unique, and names a stream that holds one message.
 */
function sendersOf(app: NatsConnection, api: string): Record<string, (target: string, id: string) => unknown> {
  const call = (operation: string, body: object) => outcomeOf(app, `${api}.${operation}`, body);
  const createConsumer = (id: string, config: object) =>
    call(`CONSUMER.CREATE.${id}.c`, { stream_name: id, config: { durable_name: "c", ...config } });
  const republish = async (id: string, src: string, dest: string, subject: string) => {
    await call(`STREAM.UPDATE.${id}`, { name: id, subjects: [`app.${id}`, `app.${id}.>`], republish: { src, dest } });
    await outcomeOf(app, subject, {});
  };
  const connectStan = (clientId: string, heartbeatInbox: string) =>
    app.request("_STAN.discover.test-cluster", ConnectRequest.encode({ clientId, heartbeatInbox }), {
      timeout: 60_000,
    });
  return {
    "the reply to a request": (reply) => app.publish(`${api}.INFO`, "", { reply }),
    "the ack of a publish": (reply, id) => app.publish(`app.${id}`, "{}", { reply }),
    "the reply to a direct get": (reply, id) => app.publish(`${api}.DIRECT.GET.${id}`, '{"seq":1}', { reply }),
    "the reply to a pull": async (reply, id) => {
      await createConsumer(id, {});
      app.publish(`${api}.CONSUMER.MSG.NEXT.${id}.c`, "1", { reply });
    },
    "deliver_subject": (target, id) => createConsumer(id, { deliver_subject: target }),
    "republish.dest": (target, id) => republish(id, `app.${id}`, target, `app.${id}`),
    "a wildcard in republish.dest": (target, id) => {
      const [first, ...rest] = target.split(".");
      return republish(id, `app.${id}.*`, ["$1", ...rest].join("."), `app.${id}.${first}`);
    },
    "external.api": (target, id) => {
      const sources = [{ name: "X", external: { api: target } }];
      return call(`STREAM.UPDATE.${id}`, { name: id, subjects: [`app.${id}`], sources });
    },
    "external.deliver": (target, id) => {
      const sources = [{ name: id, external: { api: "$JS.hub.API", deliver: target } }];
      return call(`STREAM.CREATE.${id}x`, { name: `${id}x`, sources });
    },
    "the reply to a STAN request": (reply) => app.publish("_STAN.discover.test-cluster", "", { reply }),
    "a STAN heartbeat inbox": async (target, id) => {
      await connectStan(id, target);
      await connectStan(id, "_INBOX.second");
    },
    "a STAN inbox": async (inbox, id) => {
      await connectStan(id, "_INBOX.heartbeats");
      const request = {
        clientId: id,
        subject: `app.${id}`,
        inbox,
        maxInFlight: 1,
        ackWaitInSecs: 600,
        startPosition: 4,
      };
      await app.request("_STAN.sub.test-cluster", SubscriptionRequest.encode(request), { timeout: 60_000 });
    },
  };
}

/**
 * The last target of each field is an ordinary subject: its message shows that the attempts were effective and are
 * over.
 */
async function checkFields(owner: NatsConnection, { name, api, login }: Path): Promise<void> {
  const received: string[] = [];
  const listen = (target: string) =>
    [target, `${target}.>`].map((subject) => owner.subscribe(subject, { callback: () => void received.push(target) }));
  const spies = RESERVED.flatMap(listen);
  for (const [field, send] of Object.entries(sendersOf(await login("app"), api))) {
    const ordinary = `ordinary.${crypto.randomUUID()}`;
    spies.push(...listen(ordinary));
    for (const target of [...RESERVED, ordinary]) {
      const id = crypto.randomUUID();
      await outcomeOf(owner, `$JS.API.STREAM.CREATE.${id}`, { name: id, subjects: [`app.${id}`], allow_direct: true });
      await outcomeOf(owner, `app.${id}`, {});
      await send(target, id);
    }
    await eventually(() => received.includes(ordinary) || undefined, `${field} ${name}`);
    assert.deepEqual(received.filter((target) => RESERVED.includes(target)), [], `${field} ${name}`);
  }
  for (const spy of spies) spy.unsubscribe();
}

async function checkCapture(owner: NatsConnection): Promise<void> {
  const create = (subject: string) =>
    outcomeOf(owner, "$JS.API.STREAM.CREATE.C", { name: "C", subjects: [subject], no_ack: true });
  for (const subject of ["_STAN.admin.>", "_STAN.raft.*.who"]) assert.equal(await create(subject), 10052);
  assert.equal(await create("_STAN.*.test-cluster.>"), "done");
  for (const subject of [ADMIN, "_STAN.raft.test-cluster.who", "_STAN.other.test-cluster.x"]) owner.publish(subject);
  const { state } = (await owner.request("$JS.API.STREAM.INFO.C", '{"subjects_filter":">"}')).json<Json>();
  assert.deepEqual(state.subjects, { "_STAN.other.test-cluster.x": 1 });
}

scenario("permissions hold for every API subject and every field that names a subject", async (fixture) => {
  const paths = await startPaths(fixture);
  const owner = await paths[0]!.login("owner");
  for (const path of paths) {
    const app = await path.login("app");
    await eventually(async () => await outcomeOf(app, `${path.api}.INFO`) === "done" || undefined, path.name);
    await checkOperations(owner, path);
    await checkFields(owner, path);
  }
  await checkCapture(owner);
});
