/** Databases that the Go server wrote open with the same content that it finds in them. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { silentLog } from "../../../src/ports/log.ts";
import type { RecoveredChannel, RecoveredState, Store } from "../../../src/ports/store.ts";
import { MsgProto } from "../../../src/protocol/messages/client_messages.ts";
import { encrypted, openSqlStore } from "../../../src/store/mod.ts";
import {
  createDatabase,
  type DatabaseKind,
  type DatabaseServer,
  hasDatabase,
  startDatabase,
} from "../../support/processes/database_servers.ts";
import { SeededRandom } from "../../support/seeded_random.ts";
import {
  dumpOf,
  readSqlFixture,
  type SqlFixtureCase,
  type SqlFixtureChannel,
  sqlFixtureNames,
  sqlLimitsOf,
} from "../../support/store/sql_fixtures.ts";
import { connect, dialects } from "../../support/store/sql_place.ts";
import { VirtualClock } from "../../support/virtual/virtual_clock.ts";

const kinds: readonly DatabaseKind[] = ["postgres", "mysql"];

/** What the Go server misreads, by fixture and channel. */
const better: Readonly<Record<string, Partial<SqlFixtureChannel> & { readonly pending?: readonly number[] }>> = {
  "odd/bar": { first: 1, messages_sha256: "" },
  "odd/foo": { pending: [1, 3, 4, 6] },
};

for (const kind of kinds) {
  const names = sqlFixtureNames(kind);
  Deno.test({
    name: `${kind}: databases that the Go server filled`,
    ignore: !hasDatabase(kind),
    async fn(t) {
      const server = await startDatabase(kind);
      try {
        for (const name of names) {
          for (const [i, one] of readSqlFixture(kind, name).cases.entries()) {
            const source = await createDatabase(server, `${name}_${i}`);
            await server.run(`${name}_${i}`, dumpOf(kind, name));
            await own(server, `${name}_${i}`);
            await t.step(`${name}: ${one.name}`, () => check(kind, source, name, one));
          }
        }
      } finally {
        await server.close();
      }
    },
  });
}

/** The administrator ran the statements, and therefore owns the tables. */
async function own(server: DatabaseServer, database: string): Promise<void> {
  if (server.kind === "postgres") await server.run(database, "grant all on all tables in schema public to nss;");
}

async function check(kind: DatabaseKind, source: string, name: string, one: SqlFixtureCase): Promise<void> {
  const first = await open(kind, source, one);
  if (one.name === "another key") {
    await assert.rejects(async () => await first.recover(), /encryption key is not the one/);
    return await first.close();
  }
  await checkState((await first.recover())!, name, one);
  await first.close();
  // The state written on close is equivalent.
  const second = await open(kind, source, one);
  await checkState((await second.recover())!, name, one);
  await second.close();
}

async function open(kind: DatabaseKind, source: string, one: SqlFixtureCase): Promise<Store> {
  const { no_caching: isEager = false, encryption_cipher: cipher = "", encryption_key: key } = one.options ?? {};
  const store = openSqlStore({ limits: sqlLimitsOf(one), isEager }, {
    database: await connect(kind, source),
    dialect: dialects[kind],
    clock: new VirtualClock(1_900_000_000_000_000_000n),
    log: silentLog,
  });
  if (key === undefined) return store;
  return encrypted(store, { key: new TextEncoder().encode(key), cipher, random: new SeededRandom(1) });
}

async function checkState({ info, clients, channels }: RecoveredState, name: string, one: SqlFixtureCase) {
  const { state } = one;
  assert.equal(info?.clusterId, state.cluster_id);
  const found = clients.map((client) => ({
    connID: new TextDecoder().decode(client.connId),
    hbInbox: client.heartbeatInbox,
    id: client.id,
    pingInterval: client.pingInterval,
    pingMaxOut: client.pingMaxOut,
    protocol: client.protocol,
  }));
  assert.deepEqual(byId(found), byId(state.clients as typeof found));
  assert.deepEqual([...channels.keys()].sort(), Object.keys(state.channels).sort());
  for (const [channel, expected] of Object.entries(state.channels)) {
    await checkChannel(channels.get(channel)!, expected, better[`${name}/${channel}`] ?? {});
  }
}

async function checkChannel(
  { store: { name, messages }, subscriptions }: RecoveredChannel,
  expected: SqlFixtureChannel,
  { pending, ...others }: NonNullable<typeof better[string]>,
): Promise<void> {
  const { first, last, count, bytes, messages_sha256: hash } = { ...expected, ...others };
  const found = { name, first: messages.first, last: messages.last, count: messages.count, bytes: messages.bytes };
  assert.deepEqual(found, { name, first, last, count, bytes });
  if (hash !== "") assert.equal(await hashOf(messages), hash);
  const subs = subscriptions.map(({ state, pending }) => ({
    ackInbox: state.ackInbox,
    ackWaitInSecs: state.ackWaitInSecs,
    clientID: state.clientId,
    durableName: state.durableName,
    id: state.id,
    inbox: state.inbox,
    isClosed: state.isClosed,
    isDurable: state.isDurable,
    lastSent: state.lastSent,
    maxInFlight: state.maxInFlight,
    pending,
    qGroup: state.queueGroup,
  }));
  const wanted = expected.subscriptions.map((each) => pending === undefined ? each : { ...each, pending });
  assert.deepEqual(byId(subs), byId(wanted as typeof subs));
}

/** Hashes the sequence, time, length and data of every message. */
async function hashOf(messages: RecoveredChannel["store"]["messages"]): Promise<string> {
  const hash = createHash("sha256");
  for (let next = messages.first; next <= messages.last;) {
    next = await messages.read(next, messages.last, 100_000, (sequence, buffer, start, end) => {
      const { timestamp, data } = MsgProto.decode(buffer, start, end);
      const head = new DataView(new ArrayBuffer(20));
      head.setBigUint64(0, BigInt(sequence));
      head.setBigInt64(8, timestamp);
      head.setUint32(16, data.length);
      hash.update(new Uint8Array(head.buffer)).update(data);
      return true;
    });
  }
  return hash.digest("hex");
}

function byId<T extends { readonly id: unknown }>(list: readonly T[]): T[] {
  return [...list].sort((a, b) => String(a.id) < String(b.id) ? -1 : 1);
}
