/** The errors for a wrong database, one without the needed privileges, and one that stops accepting messages. */
import assert from "node:assert/strict";
import { certificatePath, forgedIdentities, serverIdentity, usurpedIdentity } from "../../support/certificates.ts";
import type { DatabaseKind, DatabaseServer } from "../../support/processes/database_servers.ts";
import { eventually } from "../../support/deadline.ts";
import { freePort } from "../../support/ports.ts";
import type { Scenario } from "../../support/scenario.ts";
import { connect } from "../../support/store/sql_place.ts";
import { sqlScenarios } from "../../support/store/sql_scenario.ts";
import type { StanClient } from "../../support/stan/stan_client.ts";

const kinds: readonly DatabaseKind[] = ["postgres", "mysql"];

/** Returns the last log line of a server that fails to start. */
async function refusal(fixture: Scenario, args: readonly string[], env = {}): Promise<string> {
  const server = fixture.launch(["-a", "127.0.0.1", "-p", "-1", ...args], { env });
  assert.equal(await server.exit(), 1);
  return server.lines.at(-1)!.replace(/^.*\[FTL\] STREAM: Failed to start: /, "");
}

/** Publishes sequentially, and records which messages were acknowledged. */
class Publishing {
  readonly acknowledged: string[] = [];
  readonly #client: StanClient;
  #count = 0;

  constructor(client: StanClient) {
    this.#client = client;
  }

  /** Publishes one message. Returns the refusal, or `undefined` on success. */
  async once(): Promise<string | undefined> {
    const text = String(++this.#count);
    try {
      await this.#client.publish("foo", text);
      this.acknowledged.push(text);
    } catch (error) {
      return (error as Error).message;
    }
  }

  untilRefused(): Promise<string> {
    return eventually(() => this.once(), "a refusal");
  }

  async untilTaken(): Promise<void> {
    await eventually(async () => await this.once() === undefined ? true : undefined, "publishing again");
  }

  /** The channel has what was acknowledged, and nothing else. */
  async check(): Promise<void> {
    const subscription = await this.#client.subscribe("foo", { start: "first" });
    const texts: string[] = [];
    while (texts.at(-1) !== this.acknowledged.at(-1)) texts.push((await subscription.next()).text);
    assert.deepEqual(texts, this.acknowledged);
  }
}

interface Ways {
  /** Statements that let the user guest write but not create tables, and that user's data source name. */
  readonly guest: (database: string) => string;
  readonly deniedGuest: RegExp;
  /** Makes the database refuse every message as if it were full. */
  readonly fill: string;
  readonly empty: string;
  readonly full: RegExp;
  /** Locks the messages table within a transaction. `unlock` is absent if the commit unlocks it. */
  readonly lock: string;
  readonly unlock?: string;
}

const ways: Readonly<Record<DatabaseKind, Ways>> = {
  postgres: {
    guest: () => "create role guest login password 'guest-secret'; revoke create on schema public from public",
    deniedGuest: /permission denied for schema public/,
    fill: "create function no_room() returns trigger language plpgsql as $$ begin raise exception " +
      "'could not extend file: No space left on device' using errcode = '53100'; end $$; " +
      "create trigger no_room before insert on Messages for each row execute function no_room()",
    empty: "drop trigger no_room on Messages",
    full: /^sql: pq: could not extend file: No space left on device$/,
    lock: "lock table Messages",
  },
  mysql: {
    guest: (database) =>
      "create user guest@'%' identified by 'guest-secret'; " +
      `grant select, insert, update, delete on ${database}.* to guest@'%'`,
    deniedGuest: /Error 1142 \(42000\): CREATE command denied to user/,
    fill: "create trigger no_room before insert on Messages for each row " +
      "signal sqlstate 'HY000' set mysql_errno = 1114, message_text = 'The table is full'",
    empty: "drop trigger no_room",
    full: /^sql: Error 1114 \(HY000\): The table is full$/,
    lock: "lock tables Messages write",
    unlock: "unlock tables",
  },
};

function databaseOf(source: string): string {
  return /store\d+/.exec(source)![0];
}

function asGuest(source: string): string {
  return source.replace("nss", "guest").replace("p@ss:w/rd", "guest-secret");
}

function withSource(args: readonly string[], change: (source: string) => string): string[] {
  return [...args.slice(0, -1), change(args.at(-1)!)];
}

for (const kind of kinds) {
  const sql = sqlScenarios(kind);

  sql("a start that was broken off between the tables can be repeated", async (fixture, args, at) => {
    const { server } = await fixture.server(args);
    await server.terminate();
    const [, database] = /(store\d+)/.exec(args.at(-1)!)!;
    for (const table of ["ServerInfo", "StoreLock", "SubsPending"]) await at.run(database!, `drop table ${table}`);
    const { url } = await fixture.server(args);
    await (await fixture.client(url, "me")).publish("foo", "x");
  });
  const way = ways[kind];

  sql("a source that leads nowhere is told with the place, and one that is refused in the database's words", async (
    fixture,
    args,
    at,
  ) => {
    const port = freePort();
    const elsewhere = withSource(args, (source) => source.replace(String(at.port), String(port)));
    assert.equal(
      await refusal(fixture, elsewhere),
      `cannot reach the database at 127.0.0.1:${port}: connection refused`,
    );
    const outsider = withSource(args, (source) => source.replace("p@ss:w/rd", "another-secret"));
    const denied = await refusal(fixture, outsider);
    assert.match(denied, /password authentication failed for user "nss"|Access denied for user 'nss'/);
    assert.ok(!denied.includes("another-secret"));
    const missing = await refusal(fixture, withSource(args, (source) => source.replace(/store\d+/, "nowhere")));
    assert.match(missing, /database "nowhere" does not exist|Unknown database 'nowhere'/);
    const tls = (source: string) => kind === "postgres" ? source.replace("sslmode=disable", "") : `${source}?tls=true`;
    assert.match(await refusal(fixture, withSource(args, tls)), /: it has no TLS; /);
  });

  sql("no page and no line of a debugging log tells the password", async (fixture, args) => {
    const { server, url } = await fixture.server([...args, "-m", "-1", "-SDV", "-DV"]);
    const client = await fixture.client(url, "me");
    await client.subscribe("foo");
    await client.publish("foo", "hello");
    const [, port] = await server.line(/Starting http monitor on [^ ]*:(\d+)/);
    const pages = ["/varz", "/connz?subs=1&auth=1", "/subsz?subs=1", "/accountz", "/metrics", "/streaming/serverz"];
    pages.push("/streaming/storez", "/streaming/clientsz?subs=1", "/streaming/channelsz?subs=1", "/streaming/statusz");
    for (const page of pages) {
      const response = await fetch(`http://127.0.0.1:${port}${page}`);
      const text = await response.text();
      assert.equal(response.status, 200, page);
      assert.ok(!text.includes("p@ss:w/rd") && !text.includes("dbname="), page);
      if (page === "/streaming/storez") assert.match(text, /"type": "SQL"/);
    }
  });

  sql("who may not make tables gets the statements", async (fixture, args, at) => {
    const source = args.at(-1)!;
    await at.run(databaseOf(source), `${way.guest(databaseOf(source))};`);
    const denied = await refusal(fixture, withSource(args, asGuest));
    assert.match(denied, way.deniedGuest);
    const statements = fixture.servers[0]!.lines.flatMap((line) => /STREAM: (CREATE .*;)$/.exec(line)?.[1] ?? []);
    await at.run(databaseOf(source), statements.join("\n"));
    if (kind === "postgres") {
      await at.run(databaseOf(source), "grant select, insert, update, delete on all tables in schema public to guest;");
    }
    const { url } = await fixture.server(withSource(args, asGuest));
    await (await fixture.client(url, "me")).publish("foo", "hello");
  });

  sql("one connection is enough", async (fixture, args) => {
    for (const round of [1, 2]) {
      const { server, url } = await fixture.server([...args, "-sql_max_open_conns", "1"]);
      const client = await fixture.client(url, "me");
      const subscription = await client.subscribe("foo", { durable: "dur", start: "first" });
      await client.publishMany("foo", 20, 20 * round - 19);
      for (let i = 0; i < 20; i++) assert.equal((await subscription.next()).sequence, 20 * round - 19 + i);
      await client.close();
      await server.terminate("SIGINT");
    }
  });

  sql("without room publishers are refused, until there is some", async (fixture, args, at) => {
    const { server, url } = await fixture.server(args);
    const publishing = new Publishing(await fixture.client(url, "me"));
    await publishing.once();
    await at.run(databaseOf(args.at(-1)!), `${way.fill};`);
    assert.match(await publishing.untilRefused(), way.full);
    await publishing.untilRefused();
    await at.run(databaseOf(args.at(-1)!), `${way.empty};`);
    await publishing.untilTaken();
    await publishing.check();
    await server.line(/The database stores messages again, after \d+ s$/);
    assert.equal(server.lines.filter((line) => line.includes("The database did not store messages: ")).length, 1);
  });

  sql("what the tables have no room for is refused, and keeps out nothing else", async (fixture, args, at) => {
    const { url } = await fixture.server(args);
    const long = await fixture.client(url, "c".repeat(1025));
    await assert.rejects(long.publish("x".repeat(1025), ""), /has 1025 characters, and the database holds 1024$/);
    const client = await fixture.client(url, "me");
    const wide = client.subscribe("foo", { durable: "d".repeat(70_000) });
    await assert.rejects(
      wide,
      /subscription cannot be stored: its names take \d+ bytes, and the database holds 65000$/,
    );
    await client.subscribe("foo", { durable: "dur" });
    const stored = await at.run(
      databaseOf(args.at(-1)!),
      "select id from Clients; select count(*) from Subscriptions;",
    );
    assert.deepEqual(stored.trim().split("\n"), ["me", "1"]);
  });

  sql("a name that is too long does not stop a cluster", async (fixture, args) => {
    const own = ["-clustered", "-cluster_node_id", "a", "-cluster_bootstrap", "-cluster_log_path", "log"];
    const { url } = await fixture.server([...args, ...own]);
    const client = await fixture.client(url, "me");
    for (const request of [client.publish("x".repeat(1025), ""), client.subscribe("x".repeat(1025))]) {
      await assert.rejects(request, /has 1025 characters, and the database holds 1024$/);
    }
    await client.publish("x".repeat(1024), "hello");
  });

  sql(
    "a write that takes too long is given up, and its publisher is not told that it failed",
    async (fixture, args) => {
      const { server, url } = await fixture.server(args);
      const publishing = new Publishing(await fixture.client(url, "me"));
      await publishing.once();
      const session = await connect(kind, args.at(-1)!, 1);
      fixture.finally(() => session.close());
      const replies: unknown[] = [];
      // The transaction keeps the connection out of the pool, which would close it, and so unlock, after ten idle seconds.
      await session.transaction(async (query) => {
        await query({ text: way.lock });
        void publishing.once().then((reply) => replies.push(reply));
        await server.line(/did not store messages: cannot reach the database at .*: no reply in time$/);
        if (way.unlock !== undefined) await query({ text: way.unlock });
      });
      await publishing.untilTaken();
      assert.deepEqual(replies, []);
      // A write that timed out may have completed later, but must not appear among the messages.
      await publishing.check();
    },
  );
}

/** These tests restart the database server, so they have their own. */
const encrypted = { postgres: sqlScenarios("postgres"), mysql: sqlScenarios("mysql") };

for (const kind of kinds) {
  encrypted[kind](
    "a database that is away is told by the pages, though no client publishes",
    async (fixture, args, at) => {
      const { server } = await fixture.server([...args, "-m", "-1"]);
      const [, port] = await server.line(/Starting http monitor on [^ ]*:(\d+)/);
      const health = (status: number) =>
        eventually(async () => {
          const response = await fetch(`http://127.0.0.1:${port}/healthz`);
          const text = await response.text();
          return response.status === status ? text : undefined;
        }, `status ${status}`);
      await health(200);
      await at.stop();
      assert.match(await health(503), /"Publishes are refused: sql: /);
      await at.start();
      assert.equal(await health(200), '{"status":"ok"}');
    },
  );
}

encrypted.postgres("what the source leaves out comes from the environment", async (fixture, args) => {
  const short = withSource(args, (source) => source.replace(/ (user|password|sslmode)=\S+/g, ""));
  const env = { PGUSER: "nss", PGPASSWORD: "p@ss:w/rd", PGSSLMODE: "disable" };
  const { url } = await fixture.server(short, { env });
  await (await fixture.client(url, "me")).publish("foo", "hello");
});

encrypted.postgres("TLS is checked as the source says", async (fixture, args, at) => {
  await at.encrypt(serverIdentity);
  const secured = (more: string) => withSource(args, (source) => source.replace("sslmode=disable", more));
  for (const more of ["", `sslmode=verify-full sslrootcert=${certificatePath("authority.pem")}`]) {
    const { url } = await fixture.server(secured(more));
    await (await fixture.client(url, "me")).publish("foo", "hello");
    const found = await at.run(
      "postgres",
      "select count(*) from pg_stat_ssl join pg_stat_activity using (pid) where ssl and usename = 'nss';",
    );
    assert.ok(Number(found) > 0);
  }
  const outsider = secured(`sslmode=verify-ca sslrootcert=${certificatePath("odd_authority.pem")}`);
  assert.match(await refusal(fixture, outsider), /certificate/i);
});

encrypted.mysql("TLS is checked as the source says", async (fixture, args, at) => {
  const preferred = withSource(args, (source) => `${source}?tls=preferred`);
  const plain = await fixture.server(preferred);
  await plain.server.terminate("SIGINT");
  await at.encrypt(serverIdentity);
  await at.run("mysql", "alter user nss@'%' require ssl;");
  for (const source of [preferred, withSource(args, (source) => `${source}?tls=skip-verify`)]) {
    const { url } = await fixture.server(source);
    await (await fixture.client(url, "me")).publish("foo", "hello");
  }
  assert.match(await refusal(fixture, withSource(args, (source) => `${source}?tls=true`)), /certificate/i);
  assert.match(await refusal(fixture, args), /Access denied/);
});

encrypted.postgres("a server with a forged certificate is refused", async (fixture, args, at) => {
  await at.encrypt(forgedIdentities["of version 1"]);
  const checked = `sslmode=verify-ca sslrootcert=${certificatePath("authority.pem")}`;
  const source = withSource(args, (source) => source.replace("sslmode=disable", checked));
  assert.match(await refusal(fixture, source), /certificate "CN=localhost" is of X\.509 version 1/);
  await at.encrypt(usurpedIdentity);
  const listed = withSource(source, (each) => each.replace("authority.pem", "server.pem"));
  assert.match(await refusal(fixture, listed), /may not sign certificates/);
  const keyOnly = withSource(source, (each) => each.replace("authority.pem", "server.key"));
  assert.match(await refusal(fixture, keyOnly), /^database TLS: CA file, it holds no certificate/);
});

encrypted.mysql("a server with a forged certificate is refused", async (fixture, args, at) => {
  await at.encrypt(forgedIdentities["of version 1"]);
  const source = withSource(args, (source) => `${source.replace("127.0.0.1", "localhost")}?tls=true`);
  const env = { SSL_CERT_FILE: certificatePath("authority.pem") };
  assert.match(await refusal(fixture, source, env), /certificate "CN=localhost" is of X\.509 version 1/);
  await at.encrypt(usurpedIdentity);
  const listed = { SSL_CERT_FILE: certificatePath("server.pem") };
  assert.match(await refusal(fixture, source, listed), /may not sign certificates/);
  await at.encrypt(serverIdentity);
  await fixture.server(source, { env });
});

sqlScenarios("postgres")("a missing password is asked for", async (fixture, args) => {
  const source = args.at(-1)!.replace(/password='[^']*'/, "");
  assert.match(
    await refusal(fixture, [...args.slice(0, -1), source]),
    /^the database wants a password: add password=…/,
  );
});

const mysql = sqlScenarios("mysql");

mysql("a database that wants a primary key in each table gets them", async (fixture, args, at) => {
  await at.run("mysql", "set global innodb_force_primary_key = 1");
  try {
    await fixture.server(args);
  } finally {
    await at.run("mysql", "set global innodb_force_primary_key = 0");
  }
});

mysql("a parameter that the database does not know is refused", async (fixture, args) => {
  const misspelt = withSource(args, (source) => `${source}?ssl=true`);
  assert.match(
    await refusal(fixture, misspelt),
    /^sql_source: the database rejects the parameter ssl=true: Error /,
  );
  await fixture.server(withSource(args, (source) => `${source}?lock_wait_timeout=5`));
});

/** As the Go server's scripts make it. */
async function narrow(fixture: Scenario, args: readonly string[], at: DatabaseServer): Promise<void> {
  const { server } = await fixture.server(args);
  await server.terminate("SIGINT");
  await at.run(databaseOf(args.at(-1)!), "alter table Messages modify data blob;");
}

mysql("a column that is too narrow for a message is widened", async (fixture, args, at) => {
  await narrow(fixture, args, at);
  const { url } = await fixture.server(args);
  const client = await fixture.client(url, "me");
  await client.publish("foo", "x".repeat(300_000));
  const subscription = await client.subscribe("foo", { start: "first" });
  assert.equal((await subscription.next()).text.length, 300_000);
});

mysql("who may not widen it refuses the message with the remedy, and no others", async (fixture, args, at) => {
  await narrow(fixture, args, at);
  const database = databaseOf(args.at(-1)!);
  await at.run(
    database,
    `create user guest2@'%' identified by 'guest-secret'; grant select, insert, update, delete on ${database}.* to guest2@'%';`,
  );
  const { url } = await fixture.server(withSource(args, (source) => asGuest(source).replace("guest", "guest2")));
  const client = await fixture.client(url, "me");
  const large = client.publish("foo", "x".repeat(300_000));
  await assert.rejects(large, /Data too long for column 'data'.*; run "ALTER TABLE Messages MODIFY data LONGBLOB"/);
  await client.publish("foo", "small");
});
