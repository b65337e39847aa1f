/**
 * Who may do what: every API subject and every field that names a subject, on the server, across a route, across a
 * leaf and through an import, in the streaming account A and in the account B.
 */
import assert from "node:assert/strict";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import type { EmbeddedNatsOptions } from "../../../src/nats/embedded/mod.ts";
import { ConnectRequest, SubscriptionRequest } from "../../../src/protocol/messages/client_messages.ts";
import { optionsFrom } from "../../support/nats/configured_nats.ts";
import { eventually, TEST_TIMEOUT } from "../../support/deadline.ts";
import { startEmbedded } from "../../support/nats/embedded_nats.ts";
import { freePorts } from "../../support/ports.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";
import { OPERATIONS, outcomeOf, prepareOperations, unnoticedBy } from "./operations.ts";
import type { Json } from "./virtual_jetstream.ts";

/** With one more token this subject names the consumer, which is an operation of its own. */
const EXTENSIBLE = "CONSUMER.CREATE.S";

const ADMIN = "_STAN.admin.test-cluster.channel.ls";
const RESERVED = [ADMIN, "_STAN.raft.test-cluster.who", "$SYS.REQ.SERVER.PING"];

/** A way to reach JetStream. A leaf node reaches it only by its domain. */
interface Path {
  readonly name: string;
  readonly api: string;
  /** Whether the users are in another account, which imports the API and the subjects of the streams. */
  readonly isImported?: boolean;
  login(user: string): Promise<NatsConnection>;
}

/** The API's prefix in the accounts `viaA` and `viaB`, which import it. */
const IMPORTED_API = "imported.API";

/** The users of an account are `<account>.<role>`. */
function usersOf(account: string, api: string): string {
  const user = (role: string, publish: string) =>
    `{ user: "${account}.${role}", password: p, permissions: { publish: ${publish} } }`;
  const users = OPERATIONS.flatMap(([subject], i) => [
    user(`allowed${i}`, `["${api}.${subject}"]`),
    user(`denied${i}`, `{ deny: ["${api}.${subject}"] }`),
  ]);
  const app = user("app", `["${api}.>", "$JS.ACK.>", "app.>", "_STAN.discover.>", "_STAN.sub.>"]`);
  return `users: [ { user: "${account}.owner", password: p }, ${app}, ${users.join(", ")} ]`;
}

function accounts(api: string, more = ""): string {
  const entries = ["A", "B"].map((account) => `
    ${account}: { ${more} ${usersOf(account, api)}
      exports: [{ service: "$JS.API.>", response: stream }, { service: "app.>" }]
    }
    via${account}: { ${usersOf(`via${account}`, IMPORTED_API)}, imports: [
      { service: { account: ${account}, subject: "$JS.API.>" }, to: "${IMPORTED_API}.>" }
      { service: { account: ${account}, subject: "app.>" } }
    ] }`);
  return `accounts {\n${entries.join("\n")}\nC: { users: [ { user: C.owner, password: p } ] }\n}\n`;
}

async function startPaths(fixture: Scenario): Promise<readonly Path[]> {
  const [route, leaf] = freePorts(2);
  Deno.writeTextFileSync(
    `${fixture.folder}/hub.conf`,
    `${accounts("$JS.API", "jetstream: enabled,")}jetstream { domain: hub }
    cluster { name: c, listen: "127.0.0.1:${route}" }
    leafnodes { listen: "127.0.0.1:${leaf}" }
    streaming { username: A.owner, password: p }`,
  );
  const { url } = await fixture.server(["-c", "hub.conf"]);
  const neighbour = async (config: string, more: Partial<EmbeddedNatsOptions> = {}): Promise<string> => {
    const server = await startEmbedded({ ...optionsFrom(config), ...more, host: "127.0.0.1", port: 0 });
    fixture.finally(() => server.close());
    return `nats://127.0.0.1:${server.address.port}`;
  };
  const remotes = ["A", "B", "C"]
    .map((account) => ({ urls: [`nats-leaf://${account}.owner:p@127.0.0.1:${leaf}`], account }));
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
  const local = pathOf("on the server", url, "$JS.API");
  const asImporter = (user: string) => local.login(user.replace(/^[AB]\./, "via$&"));
  return [
    local,
    { name: "through an import", api: IMPORTED_API, isImported: true, login: asImporter },
    pathOf("across a route", routed, "$JS.API"),
    pathOf("across a leaf connection", leafed, "$JS.hub.API"),
  ];
}

async function checkOperations(owner: NatsConnection, account: string, { name, api, login }: Path): Promise<void> {
  await prepareOperations(owner);
  const other = await login("C.owner");
  for (const [i, [operation, body, errorCode = "done"]] of OPERATIONS.entries()) {
    const [subject, what] = [`${api}.${operation}`, `${operation} in ${account} ${name}`];
    const [allowed, denied] = await Promise.all([login(`${account}.allowed${i}`), login(`${account}.denied${i}`)]);
    assert.equal(await outcomeOf(denied, subject, body), "denied", what);
    if (operation !== EXTENSIBLE) {
      assert.notEqual(await outcomeOf(denied, `${subject}.x`, body), errorCode, `${what}, extended`);
    }
    if (name === "on the server") {
      assert.equal(await outcomeOf(denied, `$JS.hub.API.${operation}`, body), "denied", what);
    }
    assert.ok(
      ["no responders", 10039].includes(await outcomeOf(other, subject, body)),
      `${what}, in an account without JetStream`,
    );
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
async function checkFields(owner: NatsConnection, { name, api, isImported, login }: Path): Promise<void> {
  const received: string[] = [];
  const listen = (target: string) =>
    [target, `${target}.>`].map((subject) => owner.subscribe(subject, { callback: () => void received.push(target) }));
  const spies = RESERVED.flatMap(listen);
  for (const [field, send] of Object.entries(sendersOf(await login("A.app"), api))) {
    // Replies return to the importing account, which has no STAN.
    if (isImported === true && /^the |STAN/.test(field)) continue;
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
  const info = await owner.request("$JS.API.STREAM.INFO.C", '{"subjects_filter":">"}', { timeout: TEST_TIMEOUT });
  const { state } = info.json<Json>();
  assert.deepEqual(state.subjects, { "_STAN.other.test-cluster.x": 1 });
}

scenario("permissions hold for every API subject and every field that names a subject", async (fixture) => {
  const paths = await startPaths(fixture);
  const [a, b] = [await paths[0]!.login("A.owner"), await paths[0]!.login("B.owner")];
  for (const path of paths) {
    for (const app of [await path.login("A.app"), await path.login("B.app")]) {
      await eventually(async () => await outcomeOf(app, `${path.api}.INFO`) === "done" || undefined, path.name);
    }
    await unnoticedBy(a, `B ${path.name}`, () => checkOperations(b, "B", path));
    await unnoticedBy(b, `A ${path.name}`, () => checkOperations(a, "A", path));
  }
  for (const path of paths) await unnoticedBy(b, `fields ${path.name}`, () => checkFields(a, path));
  await checkCapture(a);
});
