/** SQL stores whose database fails in mid-operation, and several stores that start at the same moment. */
import assert from "node:assert/strict";
import { type Database, DatabaseFailed, type Query, type Statement } from "../../../src/ports/database.ts";
import { type Store, StoreFailed } from "../../../src/ports/store.ts";
import { openSqlStore, prepareTables, type StoreLimits } from "../../../src/store/mod.ts";
import {
  createDatabase,
  type DatabaseKind,
  type DatabaseServer,
  hasDatabase,
  startDatabase,
} from "../../support/processes/database_servers.ts";
import { connect, dialects, portsOn } from "../../support/store/sql_place.ts";
import { eventually } from "../../support/deadline.ts";
import type { VirtualClock } from "../../support/virtual/virtual_clock.ts";
import {
  clientOf,
  identity,
  limitsWith,
  put,
  putMany,
  sequencesOf,
  start,
} from "../../support/store/store_messages.ts";

/** A database that fails on demand. */
class Faulty implements Database {
  readonly #inner: Database;
  /** Statements that match `text` fail. With `silent` they get no reply, and so do all queries without a timeout. */
  fault: { readonly text: RegExp; readonly silent?: boolean } | undefined;

  constructor(inner: Database) {
    this.#inner = inner;
  }

  async query(statement: Statement, timeout?: number) {
    await this.#check([statement], timeout);
    return await this.#inner.query(statement, timeout);
  }

  async apply(statements: readonly Statement[], timeout?: number) {
    await this.#check(statements, timeout);
    await this.#inner.apply(statements, timeout);
  }

  transaction<T>(run: (query: Query) => Promise<T>, timeout?: number) {
    return this.#inner.transaction(run, timeout);
  }

  close() {
    return this.#inner.close();
  }

  #check(statements: readonly Statement[], timeout: number | undefined): Promise<void> | void {
    if (this.fault === undefined || !statements.some(({ text }) => this.fault!.text.test(text))) return;
    if (this.fault.silent === true && timeout === undefined) return new Promise(() => {});
    throw new DatabaseFailed("away", "no reply");
  }
}

function isAway(error: unknown): boolean {
  return error instanceof StoreFailed && error.code === "full" && error.message === "sql: no reply";
}

for (const kind of ["postgres", "mysql"] satisfies DatabaseKind[]) {
  let started: Promise<DatabaseServer> | undefined;
  Deno.test.afterAll(async () => await (await started)?.close());
  let databases = 0;
  const test = (name: string, run: (source: string) => Promise<void>) =>
    Deno.test({
      name: `${kind}: ${name}`,
      ignore: !hasDatabase(kind),
      fn: async () => await run(await createDatabase(await (started ??= startDatabase(kind)), `faulty${++databases}`)),
    });
  const open = (database: Database, limits = limitsWith({})): Store =>
    openSqlStore({ limits }, portsOn(kind, database));
  /** Opens a store on a database that has its tables and can be made to fail. */
  const begin = async (source: string, limits?: StoreLimits) => {
    const database = new Faulty(await connect(kind, source));
    await prepareTables(portsOn(kind, database));
    const store = open(database, limits);
    await start(store);
    return { database, store };
  };
  /** The same with five messages in a channel, none of them cached. */
  const beginWithMessages = async (source: string) => {
    const { database, store } = await begin(source);
    const { messages } = await store.createChannel("foo");
    putMany(messages, "foo", 1, 5);
    await messages.flush();
    await store.maintain(1);
    await store.maintain(2);
    return { database, store, messages };
  };

  test("a failed truncation leaves the log unchanged, and can be retried", async (source) => {
    const { database, store } = await begin(source);
    const { messages } = await store.createChannel("foo");
    putMany(messages, "foo", 1, 5);
    await messages.flush();
    for (const text of [/^DELETE/, /^SELECT .*timestamp/]) {
      database.fault = { text };
      await assert.rejects(async () => await messages.forgetAfter(3), isAway);
      database.fault = undefined;
      assert.equal(messages.last, 5);
      // Messages that are not read are evicted from the cache.
      for (const now of [10_000, 20_000, 30_000]) await store.maintain(now);
      assert.deepEqual(await sequencesOf(messages), [1, 2, 3, 4, 5]);
    }
    await messages.forgetAfter(3);
    putMany(messages, "foo", 4, 4);
    await messages.flush();
    assert.deepEqual(await sequencesOf(messages), [1, 2, 3, 4]);
    await store.close();
  });

  test("calls to an unresponsive database time out", async (source) => {
    const { database, store, messages } = await beginWithMessages(source);
    messages.evictBefore(2);
    database.fault = { text: /./, silent: true };
    const asked = [
      () => messages.read(3, 5, 100, () => true),
      () => store.createChannel("bar"),
      () => store.init(identity),
    ];
    for (const ask of asked) await assert.rejects(async () => await ask(), isAway);
    await store.deleteChannel("foo");
    await store.maintain(3);
    database.fault = undefined;
    await store.close();
  });

  test("skipped sequences read as missing, whatever is cached", async (source) => {
    const { database, store, messages } = await beginWithMessages(source);
    messages.skipTo(10);
    database.fault = { text: /seq >= 6/ };
    assert.deepEqual(await sequencesOf(messages, 6, 9), []);
    put(messages, "foo", 10);
    assert.deepEqual(await sequencesOf(messages, 6, 10), [10]);
    database.fault = undefined;
    await store.close();
  });

  /** The connections are warmed up, so that the next query on each starts at once. */
  const connected = (source: string, count: number) =>
    Promise.all(Array.from({ length: count }, async () => {
      const database = await connect(kind, source);
      await database.query({ text: "SELECT 1" });
      return database;
    }));

  test("servers that start together on a new database all find its tables, and one gets the lock", async (source) => {
    const databases = await connected(source, 3);
    await Promise.all(databases.map((database) => prepareTables(portsOn(kind, database))));
    const ports = databases.map((database) => portsOn(kind, database));
    const stores = ports.map((each, i) => openSqlStore({ owner: `server-${i}` }, each));
    let [holders, refused] = [0, 0];
    for (const store of stores) {
      Promise.resolve(store.tryLock()).then((isTaken) => holders += isTaken ? 1 : 0, () => refused++);
    }
    // A store that finds another owner waits to see whether it is alive, and the owner waits to send its heartbeat.
    const waiting = () => ports.filter(({ clock }) => (clock as VirtualClock).nextAt !== undefined).length;
    await eventually(() => waiting() + refused === stores.length ? true : undefined, "a look by each");
    assert.equal(holders, 1);
    await Promise.all(stores.map((store) => store.close()));
  });

  test("a server waits for tables that another one is creating", async (source) => {
    const [database, other] = await connected(source, 2);
    const ports = portsOn(kind, database!);
    const clock = ports.clock as VirtualClock;
    const { tables } = dialects[kind];
    for (const text of tables.slice(0, 3)) await other!.query({ text });
    const prepared = prepareTables(ports);
    await eventually(() => clock.nextAt, "waiting");
    for (const text of tables.slice(3)) await other!.query({ text });
    await clock.advance(10_000);
    await prepared;
    await Promise.all([database!.close(), other!.close()]);
  });

  test("a connection to a server that has become read-only is replaced", async (source) => {
    const { store } = await begin(source);
    await store.close();
    const database = await connect(kind, source, 1);
    const write = () => database.query({ text: "UPDATE StoreLock SET tick = 1" });
    const session = kind === "postgres" ? "SESSION CHARACTERISTICS AS" : "SESSION";
    await database.query({ text: `SET ${session} TRANSACTION READ ONLY` });
    await assert.rejects(write, (error) => error instanceof DatabaseFailed && error.code === "away");
    await write();
    await database.close();
  });

  test("a store that has lost its lock unknowingly cannot change the new owner's data", async (source) => {
    const begun = async (owner: string) => {
      const ports = portsOn(kind, await connect(kind, source));
      await prepareTables(ports);
      const clock = ports.clock as VirtualClock;
      const store = openSqlStore({ owner }, ports);
      const taking = Promise.resolve(store.tryLock());
      let isTaken = false;
      taking.then(() => isTaken = true);
      while (!isTaken) await clock.advance(500);
      assert.equal(await taking, true);
      await start(store);
      return { store, clock };
    };
    const former = await begun("former");
    await former.store.createChannel("foo");
    const { store } = await begun("present");
    await store.createChannel("bar");
    await store.addClient(clientOf("me"));
    // Its timer has not fired yet.
    const standing = former.clock.now.bind(former.clock);
    former.clock.now = () => standing() + 10_000;
    const changes = [
      () => former.store.createChannel("baz"),
      () => former.store.deleteClient("me"),
      () => former.store.init({ ...identity, clusterId: "other" }),
      () => former.store.deleteChannel("foo"),
    ];
    for (const change of changes) {
      await assert.rejects(
        async () => await change(),
        (error) => error instanceof StoreFailed && error.code === "io" && /^lost store lock/.test(error.message),
      );
    }
    await assert.rejects(async () => await former.store.close());
    await store.close();
    const again = open(await connect(kind, source));
    const { info, clients, channels } = (await again.recover())!;
    assert.deepEqual([info!.clusterId, clients.length, [...channels.keys()]], [identity.clusterId, 1, ["foo", "bar"]]);
    await again.close();
  });

  test("messages of a timed-out write do no harm when they arrive late", async (source) => {
    const { database, store } = await begin(source, limitsWith({ maxMessages: 5 }));
    const { messages } = await store.createChannel("foo");
    database.fault = { text: /^(INSERT|COPY)/ };
    putMany(messages, "foo", 1, 20);
    await assert.rejects(async () => await messages.flush(), isAway);
    database.fault = undefined;
    putMany(messages, "foo", 1, 2);
    await messages.flush();
    const late = [16, 17, 18, 19, 20].map((sequence) => `(1, ${sequence}, 1, 0, NULL)`);
    await database.query({ text: `INSERT INTO Messages (id, seq, timestamp, size, data) VALUES ${late}` });
    for (let sequence = 3; sequence <= 25; sequence++) {
      put(messages, "foo", sequence);
      await messages.flush();
    }
    assert.deepEqual(await sequencesOf(messages), [21, 22, 23, 24, 25]);
    await store.close();
  });

  test("a parameterized statement times out when the server is stalled", async (source) => {
    const database = await connect(kind, source);
    await database.query({ text: "SELECT 1" });
    const server = await started!;
    // MySQL's threads stop a moment after the signal, so its statement is slow too.
    const [place, silent] = kind === "postgres" ? ["$1::text", "pg_sleep(60)"] : ["?", "sleep(5)"];
    // PostgreSQL has a process for each connection, which no signal to the server reaches.
    if (kind === "mysql") server.signal("SIGSTOP");
    try {
      const question = { text: `SELECT ${place}, ${silent}`, values: ["x"] };
      await assert.rejects(
        async () => await database.query(question, 200),
        (error) =>
          error instanceof DatabaseFailed && error.code === "away" && error.message.endsWith("no reply in time"),
      );
    } finally {
      if (kind === "mysql") server.signal("SIGCONT");
    }
    await database.query({ text: "SELECT 1" });
    await database.close();
  });

  test("the database soon aborts a transaction whose client has vanished", async (source) => {
    const database = await connect(kind, source);
    const [[limit] = []] = await database.query({
      text: kind === "postgres" ? "SHOW idle_in_transaction_session_timeout" : "SELECT @@idle_transaction_timeout",
    });
    assert.match(String(limit), /^30s?$/);
    await database.close();
  });
}
