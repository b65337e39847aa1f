/** The settings of hosted databases: session defaults, limited privileges and the keys of their connection strings. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { certificatePath, serverIdentity } from "../../support/certificates.ts";
import { freePort } from "../../support/ports.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";
import type { LaunchOptions } from "../../support/processes/server_process.ts";
import { sqlScenarios } from "../../support/store/sql_scenario.ts";

const sql = { postgres: sqlScenarios("postgres"), mysql: sqlScenarios("mysql") };

/** Returns the last log line of a server that fails to start. */
async function refusal(fixture: Scenario, args: readonly string[], options: LaunchOptions = {}): Promise<string> {
  const server = fixture.launch(["-a", "127.0.0.1", "-p", "-1", ...args], options);
  assert.equal(await Promise.race([server.exit(), server.ready().then(() => "ready", () => 1)]), 1);
  return server.tail(1);
}

function withSource(args: readonly string[], change: (source: string) => string): string[] {
  return [...args.slice(0, -1), change(args.at(-1) ?? "")];
}

function databaseOf(args: readonly string[]): string {
  return /store\d+/.exec(args.at(-1) ?? "")?.[0] ?? "";
}

/** Publishes one message, and kills the server. */
async function publishOnce(fixture: Scenario, args: readonly string[], options: LaunchOptions = {}): Promise<void> {
  const { server, url } = await fixture.server(args, options);
  const client = await fixture.client(url, `me${fixture.servers.length}`);
  await client.publish("foo", "hello");
  client.abandon();
  await server.kill();
}

for (const [key, value, normal] of [["autocommit", "0", "1"], ["completion_type", "1", "0"]]) {
  sql.mysql(`acknowledged messages are committed despite ${key}=${value}`, async (fixture, args, at) => {
    const count = async () => Number(await at.run(databaseOf(args), "select count(*) from Messages"));
    const oneConnection = ["-sql_max_open_conns", "1", ...args];
    fixture.finally(() => at.run("mysql", `set global ${key} = ${normal}`));
    await at.run("mysql", `set global ${key} = ${value}`);
    await publishOnce(fixture, oneConnection);
    await at.run("mysql", `set global ${key} = ${normal}`);
    assert.equal(await count(), 1);
    await publishOnce(fixture, withSource(oneConnection, (source) => `${source}?${key}=${value}`));
    assert.equal(await count(), 2);
  });
}

const PRIVILEGES = "select, insert, update, delete";

for (const kind of ["postgres", "mysql"] as const) {
  sql[kind]("a user with the manual's four privileges can create a stream", async (fixture, args, at) => {
    const run = (statements: string) => at.run(databaseOf(args), statements);
    const grant = () =>
      run(
        `grant ${PRIVILEGES} on ${
          kind === "mysql" ? `${databaseOf(args)}.*` : "all tables in schema public"
        } to guest;`,
      );
    await run(`create user guest ${kind === "mysql" ? "identified by" : "password"} 'guest-secret';`);
    if (kind === "postgres") await run("revoke create on schema public from public;");
    await grant();
    const asGuest = [
      "-js",
      ...withSource(args, (text) => text.replace("nss", "guest").replace("p@ss:w/rd", "guest-secret")),
    ];
    await refusal(fixture, asGuest);
    await run(
      fixture.servers.flatMap(({ lines }) => lines).flatMap((line) => /CREATE .*;$/.exec(line) ?? []).join("\n"),
    );
    await grant();
    const start = async () => {
      const { server, url } = await fixture.server(asGuest);
      const connection = await connect({ servers: url, reconnect: false });
      fixture.finally(() => connection.close());
      const { streams } = await jetstreamManager(connection, { timeout: 60_000 });
      const store = async (name: string) => {
        await streams.add({ name, subjects: [`${name}.*`] });
        return (await jetstream(connection, { timeout: 60_000 }).publish(`${name}.x`, "hello")).seq;
      };
      return { server, store };
    };
    const first = await start();
    assert.equal(await first.store("A"), 1);
    await first.server.terminate();

    // As in a database that the Go server's scripts have made.
    await run("drop table ChannelNotes; delete from Messages; delete from Channels;");
    const second = await start();
    // The reply waits until the stream's record is written.
    const waiting = second.store("B");
    const [, statement] = await second.server.line(/run "(CREATE TABLE [^"]+)"/);
    await run(`${statement};`);
    await grant();
    assert.equal(await waiting, 1);
    assert.equal(await second.store("C"), 1);
  });
}

sql.postgres("target_session_attrs passes over hosts that are away or read-only", async (fixture, args, at) => {
  const away = freePort();
  const hosts = (source: string) => `${source} host=127.0.0.1,localhost port=${away},${at.port}`;
  const both = withSource(args, (source) => `${hosts(source)} target_session_attrs=read-write`);
  await publishOnce(fixture, both);
  await at.run("postgres", `alter database ${databaseOf(args)} set default_transaction_read_only = on`);
  assert.match(
    await refusal(fixture, both),
    new RegExp(`at 127.0.0.1:${away}: connection refused; .* at localhost:${at.port}: it is read-only`),
  );
});

sql.postgres("sslrootcert=system and channel_binding=require verify the database", async (fixture, args, at) => {
  await at.encrypt(serverIdentity);
  const withKeys = (keys: string) => withSource(args, (source) => source.replace("sslmode=disable", keys));
  const trusting = (file: string) => ({ env: { SSL_CERT_FILE: certificatePath(file) } });
  await publishOnce(fixture, withKeys("sslrootcert=system"), trusting("authority.pem"));
  assert.match(
    await refusal(fixture, withKeys("sslrootcert=system"), trusting("odd_authority.pem")),
    /certificate|issuer/i,
  );
  for (const mode of ["require", "prefer"]) await publishOnce(fixture, withKeys(`channel_binding=${mode}`));

  const rules = (await at.run("postgres", "show hba_file")).trim();
  const original = Deno.readTextFileSync(rules);
  await at.run("postgres", "set password_encryption = md5; alter role nss password 'p@ss:w/rd'");
  for (const method of ["md5", "password", "trust"]) {
    Deno.writeTextFileSync(rules, original.replaceAll("scram-sha-256", method));
    await at.encrypt(serverIdentity);
    assert.match(
      await refusal(fixture, withKeys("channel_binding=require")),
      /not offer a login by SCRAM-SHA-256-PLUS/,
    );
  }
  await publishOnce(fixture, withKeys("channel_binding=prefer"));
});

/** Plays a MySQL server that asks for the password in clear text and then denies access. Returns what it was sent. */
async function askForCleartext(listener: Deno.Listener): Promise<string> {
  using connection = await listener.accept();
  const exchange = async (number: number, text: string) => {
    await connection.write(Buffer.concat([Uint8Array.of(text.length, 0, 0, number), Buffer.from(text, "latin1")]));
    const reply = Buffer.alloc(4096);
    return reply.toString("latin1", 4, await connection.read(reply).catch(() => null) ?? 4);
  };
  const capabilities = "\xff\xf7\x2d\x02\0\x08\0";
  await exchange(
    0,
    `\x0a8.0.0\0\x01\0\0\0saltsalt\0${capabilities}\x15${"\0".repeat(10)}saltsaltsalt\0mysql_native_password\0`,
  );
  const password = await exchange(2, "\xfemysql_clear_password\0");
  if (password.includes("token")) await exchange(4, "\xff\x15\x04#28000Access denied");
  return password;
}

scenario("mysql: the password is sent in clear text only with allowCleartextPasswords", async (fixture) => {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const login = (keys: string) => {
    const source = `nss:secret-token@tcp(127.0.0.1:${listener.addr.port})/data${keys}`;
    return Promise.all([
      askForCleartext(listener),
      refusal(fixture, ["-store", "sql", "-sql_driver", "mysql", "-sql_source", source]),
    ]);
  };
  const [withheld, remedy] = await login("");
  assert.doesNotMatch(withheld, /token/);
  assert.match(remedy, /add allowCleartextPasswords=true to sql_source/);
  const [sent, denial] = await login("?allowCleartextPasswords=true");
  assert.equal(sent, "secret-token\0");
  assert.match(denial, /Access denied/);
});
