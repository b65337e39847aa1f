import assert from "node:assert/strict";
import { StartFailed } from "../../protocol/errors.ts";
import { parseMysqlSource } from "./mysql_source.ts";
import { parsePostgresSource } from "./postgres_source.ts";

const plain = { connectTimeout: 0, readTimeout: 0, settings: {} };

Deno.test("Postgres: keys and values", () => {
  assert.deepEqual(parsePostgresSource("dbname=nss sslmode=disable"), { ...plain, database: "nss" });
  assert.deepEqual(
    parsePostgresSource(String.raw` host = db.example port=5433  user=nss password='it\'s a \\ "b"' sslmode=disable `),
    { ...plain, host: "db.example", port: 5433, user: "nss", password: String.raw`it's a \ "b"` },
  );
  assert.deepEqual(parsePostgresSource(""), { ...plain, tls: { verify: "nothing" } }, "TLS is on unless switched off");
  assert.deepEqual(parsePostgresSource("host=/run/postgresql"), { ...plain, host: "/run/postgresql" });
});

Deno.test("Postgres: URLs", () => {
  assert.deepEqual(parsePostgresSource("postgres://nss:p%40ss%3A@db:5433/data?sslmode=disable&application_name=stan"), {
    ...plain,
    host: "db",
    port: 5433,
    user: "nss",
    password: "p@ss:",
    database: "data",
    settings: { application_name: "stan" },
  });
  const { host, port, tls } = parsePostgresSource("postgresql://nss@[::1]/data?sslmode=verify-full&sslrootcert=ca.pem");
  assert.deepEqual([host, port, tls], ["::1", undefined, { verify: "host", authorities: "ca.pem" }]);
});

Deno.test("Postgres: time-outs, TLS and settings of the session", () => {
  const text =
    "sslmode=verify-ca sslcert=c sslkey=k connect_timeout=5 readTimeout=1m30s WriteTimeout=500ms search_path=nss";
  assert.deepEqual(parsePostgresSource(text), {
    tls: { verify: "issuer", certificate: "c", key: "k" },
    connectTimeout: 5000,
    readTimeout: 90_000,
    settings: { search_path: "nss" },
  });
});

Deno.test("Postgres: options, as hosting services print them, are no setting of the session", () => {
  const { options, settings } = parsePostgresSource("postgres://me@db/stan?options=--cluster%3Dshop-1234&work_mem=8MB");
  assert.deepEqual([options, settings], ["--cluster=shop-1234", { work_mem: "8MB" }]);
  assert.equal(parsePostgresSource("options='-c search_path=nss'").options, "-c search_path=nss");
});

Deno.test("Postgres: the keys of hosting services are no settings of the session", () => {
  const keys = "sslrootcert=system&channel_binding=require&target_session_attrs=read-write";
  assert.deepEqual(parsePostgresSource(`postgres://nss:a,b@one:80,[::1],three:6432/data?${keys}`), {
    ...plain,
    ...{ host: "one", port: 80, fallbacks: [{ host: "::1" }, { host: "three", port: 6432 }], needsPrimary: true },
    ...{ user: "nss", password: "a,b", database: "data", tls: { verify: "host" }, channelBinding: "require" },
  });
  assert.deepEqual(
    parsePostgresSource("host=a,b port=1 sslmode=disable channel_binding=prefer target_session_attrs=any"),
    {
      ...plain,
      ...{ host: "a", port: 1, fallbacks: [{ host: "b", port: 1 }] },
    },
  );
  assert.equal(parsePostgresSource("postgres://%2Frun%2Fpostgresql/data").host, "/run/postgresql");
});

Deno.test("MySQL: as the Go driver takes it", () => {
  assert.deepEqual(parseMysqlSource("nss:p@ss:w/rd@tcp(db.example:3307)/data"), {
    ...plain,
    host: "db.example",
    port: 3307,
    user: "nss",
    password: "p@ss:w/rd",
    database: "data",
  });
  assert.deepEqual(parseMysqlSource("nss@/data"), {
    ...plain,
    host: "127.0.0.1",
    port: 3306,
    user: "nss",
    database: "data",
  });
  assert.deepEqual(parseMysqlSource("nss:x@unix(/run/mysqld/mysqld.sock)/data"), {
    ...plain,
    socket: "/run/mysqld/mysqld.sock",
    user: "nss",
    password: "x",
    database: "data",
  });
  assert.equal(parseMysqlSource("nss@tcp([::1]:3306)/").host, "::1");
  const { port, ...others } = parseMysqlSource(
    "/data?parseTime=true&timeout=5s&readTimeout=10s&tls=skip-verify&time_zone=%27UTC%27&charset=utf8mb4",
  );
  assert.deepEqual([port, others.connectTimeout, others.readTimeout, others.tls, others.settings], [
    3306,
    5000,
    10_000,
    { verify: "nothing" },
    { time_zone: "'UTC'" },
  ]);
});

Deno.test("an invalid connection string is refused with the remedy, and without the password", () => {
  const refused = (parse: (text: string) => unknown, text: string, reason: RegExp) => {
    assert.throws(() => parse(text), (error: unknown) => {
      assert.ok(error instanceof StartFailed);
      assert.match(error.message, reason);
      return !error.message.includes("secret");
    }, text);
  };
  refused(parsePostgresSource, "hello", /^missing "=" after "hello" in connection info string"$/);
  refused(parsePostgresSource, "postgres//nss:secret@db/data", /^sql_source is neither postgres:/);
  refused(parsePostgresSource, "password=top secret", /after the password: write a value with spaces as '…'/);
  refused(parsePostgresSource, "password='secret", /^unterminated quoted string/);
  refused(parsePostgresSource, "sslmode=prefer", /^unsupported sslmode "prefer"; only "require"/);
  refused(parsePostgresSource, "port=0", /port must be 1 to 65535, not "0"/);
  refused(parsePostgresSource, "readTimeout=5", /readtimeout is no duration such as 5s: "5"/);
  refused(parsePostgresSource, "postgres://nss:secret@db:port/data", /is no URL: write postgres:/);
  refused(parsePostgresSource, "host=a,b,c port=1,2", /2 ports for 3 hosts/);
  refused(parsePostgresSource, "sslrootcert=system sslmode=require", /sslrootcert=system needs sslmode=verify-full/);
  refused(parsePostgresSource, "channel_binding=require sslmode=disable", /channel_binding=require needs TLS/);
  refused(parsePostgresSource, "channel_binding=yes", /channel_binding must be .*not "yes"/);
  refused(parsePostgresSource, "target_session_attrs=standby", /target_session_attrs must be .*not "standby"/);
  refused(parseMysqlSource, "/data?allowCleartextPasswords=yes", /^invalid bool value: yes/);
  refused(parseMysqlSource, "nss:secret", /^invalid DSN: missing the slash/);
  refused(parseMysqlSource, "nss:secret/data", /write user:password@tcp\(host:port\)/);
  refused(parseMysqlSource, "nss:secret@db:3306/data", /write user:password@tcp\(host:port\)/);
  refused(parseMysqlSource, "nss:secret@tcp(db:3306/data", /not terminated/);
  refused(parseMysqlSource, "nss:secret@tcp(db)/data?tls=own", /unknown config name: own/);
});
