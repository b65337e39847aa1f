/**
 * Least-privilege set-ups keep working, also after a restart. `STREAMING_SERVER` can name an earlier release or a nats-server,
 * which skips the set-ups that need our features.
 */
import assert from "node:assert/strict";
import { createAccount, createUser } from "@nats-io/nkeys";
import { connect, type ConnectionOptions, jwtAuthenticator, type NatsConnection } from "@nats-io/transport-node";
import { eventually } from "../../../support/deadline.ts";
import { connectDevice } from "../../../support/mqtt/mqtt_clients.ts";
import { NO_LIMITS, token } from "../../../support/nats/nats_credentials.ts";
import { Operator } from "../../../support/nats/operator.ts";
import { freePorts } from "../../../support/ports.ts";
import { serverCommand } from "../../../support/processes/server_process.ts";
import { type Scenario, scenario } from "../../../support/scenario.ts";
import { ask, named, type Setup, SOURCE, type Use } from "./setup.ts";
import { SETUPS } from "./table.ts";

const isNatsServer = /(^|\/)nats-server[^/]*$/.test(serverCommand()[0]!);
const ours = (text: string) => isNatsServer ? "" : text;

type Entry = readonly [id: string, setup: Setup];

const at = (...places: Setup["place"][]): Entry[] =>
  Object.entries(SETUPS).filter(([, { place, isOurs }]) => places.includes(place) && !(isOurs && isNatsServer));
const permissionsOf = ([id, { permissions }]: Entry) => permissions.replaceAll("@", id);
const usersOf = (entries: readonly Entry[]) =>
  entries.map((each) => `{ user: ${each[0]}, password: p, permissions: { ${permissionsOf(each)} } }`).join("\n");

/** Returns the lists of set-ups that have only allow lists. */
function listsOf(entries: readonly Entry[]): Record<"publish" | "subscribe", string[]> {
  const lists = entries.map((each) => JSON.parse(`{${permissionsOf(each).replace(/(publish|subscribe):/g, '"$1":')}}`));
  return { publish: lists.flatMap((each) => each.publish), subscribe: lists.flatMap((each) => each.subscribe) };
}

async function open(fixture: Scenario, port: number, login: ConnectionOptions): Promise<NatsConnection> {
  const retries = { waitOnFirstConnect: true, maxReconnectAttempts: -1, reconnectTimeWait: 100 };
  const nc = await connect({ servers: `127.0.0.1:${port}`, ...retries, ...login });
  fixture.closeAtEnd(nc);
  return nc;
}

async function served(nc: NatsConnection, subject = "$JS.API.INFO"): Promise<NatsConnection> {
  await eventually(() => nc.request(subject).catch(() => undefined), subject);
  return nc;
}

/** `start` starts the servers, and returns how a set-up uses them. */
async function twice(
  fixture: Scenario,
  entries: readonly Entry[],
  start: () => Promise<(entry: Entry) => Promise<Omit<Use, "id" | "payload">>>,
): Promise<void> {
  const failures: string[] = [];
  for (const payload of ["before", "after"]) {
    const useOf = await start();
    const opened = await Promise.all(entries.map(async (entry) => {
      const [id, { prepare, check }] = entry;
      const use = { id, payload, ...await useOf(entry) };
      try {
        if (payload === "before") await ask(use, use.admin, "STREAM.CREATE.@", SOURCE).then(() => prepare?.(use));
        await check(use);
      } catch (error) {
        failures.push(`${id}, ${payload} the restart: ${(error as Error).message}`);
      }
      return use.user;
    }));
    for (const nc of opened) await nc.close();
    for (const server of fixture.servers.filter(({ running }) => running)) await server.terminate();
  }
  assert.deepEqual(failures, []);
}

const inboxOf = ([id, { inboxPrefix }]: Entry) => inboxPrefix && { inboxPrefix: named({ id }, inboxPrefix) };

scenario(
  "least-privilege users of a hub, its importer and its leaf node work, also after a restart",
  async (fixture) => {
    const [hub, edge, leaves, mqtt] = freePorts(4) as [number, number, number, number];
    const leaf = listsOf(at("leaf", "edge"));
    leaf.publish.push("$JS.hub.API.INFO");
    leaf.subscribe.push("deployer_republishes_to_edge.out.>", ...at("edge").map(([id]) => `${id}.in.>`));
    const files = {
      "access": "pattern write sensors/%u/#\npattern read commands/%u/#\nuser admin\ntopic readwrite #\n",
      "hub.conf": `server_name: hub, listen: 127.0.0.1:${hub}
      jetstream { store_dir: hub, domain: hub }
      leafnodes { listen: 127.0.0.1:${leaves} }
      mqtt { listen: 127.0.0.1:${mqtt}, ${ours("acl_file: access")} }
      ${ours("streaming { id: hub, username: admin, password: p }")}
      accounts {
        APP {
          jetstream: enabled
          exports: [
            { service: "$JS.API.CONSUMER.>", response_type: stream }, { service: "$JS.ACK.>" }, { stream: "shared.>" }
          ]
          users: [
            { user: admin, password: p }
            { user: leaf, password: p, permissions: ${JSON.stringify(leaf)} }
            ${usersOf(at(undefined))}
          ]
        }
        PARTNER {
          jetstream: enabled
          imports: [
            { service: { account: APP, subject: "$JS.API.CONSUMER.>" }, to: "JS.app.API.CONSUMER.>" }
            { service: { account: APP, subject: "$JS.ACK.importer_pulls.>" } }
            { stream: { account: APP, subject: "shared.>" }, prefix: app }
          ]
          users: [{ user: partner, password: p }\n${usersOf(at("PARTNER"))}]
        }
      }`,
      "edge.conf": `server_name: edge, listen: 127.0.0.1:${edge}
      jetstream { store_dir: edge, domain: edge }
      leafnodes { remotes: [{ url: "nats-leaf://leaf:p@127.0.0.1:${leaves}" }] }
      ${ours("streaming { id: edge }")}
      authorization { users: [{ user: admin, password: p }\n${usersOf(at("edge", "leaf"))}] }`,
    };
    for (const [name, text] of Object.entries(files)) Deno.writeTextFileSync(`${fixture.folder}/${name}`, text);
    await twice(fixture, at(undefined, "PARTNER", "edge", "leaf"), async () => {
      for (const name of ["hub", "edge"]) fixture.launch(["-c", `${name}.conf`]);
      const login = (port: number, user: string, more = {}) => open(fixture, port, { user, pass: "p", ...more });
      const admin = await served(await login(hub, "admin"));
      const others = {
        PARTNER: await served(await login(hub, "partner")),
        edge: await served(await served(await login(edge, "admin")), "$JS.hub.API.INFO"),
      };
      const device = (username: string) =>
        connectDevice(fixture, `mqtt://127.0.0.1:${mqtt}`, { username, password: "p", protocolVersion: 4 });
      return async (entry) => {
        const [id, { place }] = entry;
        return {
          admin,
          user: await login(place === "edge" || place === "leaf" ? edge : hub, id, inboxOf(entry) || {}),
          other: (where) => Promise.resolve(others[where]),
          device: (user) => eventually(() => device(user).catch(() => undefined), "MQTT"),
          stan: () =>
            fixture.client(`nats://127.0.0.1:${hub}`, `c${fixture.servers.length}`, {
              clusterId: "hub",
              user: id,
              pass: "p",
            }),
        };
      };
    });
  },
);

scenario("the users of scoped signing keys work, also after a restart", async (fixture) => {
  const [port] = freePorts(1) as [number];
  const [operator, account, entries] = [new Operator(), createAccount(), at("scoped")];
  const signers = new Map(entries.map(([id]) => [id, createAccount()]));
  const scopes = entries.map((entry) => {
    const { publish, subscribe } = listsOf([entry]);
    const template = { pub: { allow: publish }, sub: { allow: subscribe }, subs: -1, data: -1, payload: -1 };
    return { kind: "user_scope", key: signers.get(entry[0])!.getPublicKey(), role: entry[0], template };
  });
  const limits = { ...NO_LIMITS, disk_storage: -1, mem_storage: -1, streams: -1, consumer: -1 };
  const accounts = operator.config([[account, { limits, signing_keys: scopes }]]);
  Deno.writeTextFileSync(
    `${fixture.folder}/s.conf`,
    `listen: 127.0.0.1:${port}\njetstream { store_dir: s }\n${accounts}`,
  );
  const login = (name: string, more = {}) => {
    const [user, signer] = [createUser(), signers.get(name)];
    const claims = signer ? { issuer_account: account.getPublicKey() } : { subs: -1, data: -1, payload: -1 };
    const authenticator = jwtAuthenticator(token(signer ?? account, user, "user", claims, { name }), user.getSeed());
    return open(fixture, port, { authenticator, ...more });
  };
  await twice(fixture, entries, async () => {
    fixture.launch(["-c", "s.conf"]);
    const admin = await served(await login("admin"));
    const absent = () => assert.fail("this site has one account, and no MQTT or STAN");
    return async (entry) => {
      return { admin, user: await login(entry[0], inboxOf(entry) || {}), other: absent, device: absent, stan: absent };
    };
  });
});
