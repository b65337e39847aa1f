/** The PostgreSQL adapter. The `pg` package is loaded on first use. */
import { Buffer } from "node:buffer";
import type { Clock } from "../../../ports/clock.ts";
import {
  type Database,
  DatabaseFailed,
  type DatabaseFailure,
  type DatabaseRow,
  NotExecuted,
  type Statement,
} from "../../../ports/database.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { DatabaseSource } from "../../../store/sql/mod.ts";
import { checkingServer } from "./postgres_tls.ts";
import { hiding, IDLE_TRANSACTION, linkFailure, type Place, ReadOnlyServer, type TlsFiles } from "./database_errors.ts";
import { type ConnectionPool, PooledDatabase } from "./pooled_database.ts";
import { requiringChannelBinding } from "./postgres_channel_binding.ts";
import { containingInputErrors } from "./postgres_input.ts";

/** The part of the package's interface that is used. The package has no types. */
interface Client {
  query(question: Question): Promise<{ readonly rows?: readonly (readonly unknown[])[] }>;
  query(question: BulkInput): void;
  release(broken?: boolean): void;
}

interface Question extends Statement {
  readonly text: string;
  readonly rowMode: "array";
  readonly query_timeout?: Millis;
}

/** The driver's end of a connection. */
interface Wire {
  query(text: string): void;
  sendCopyFromChunk(bytes: Buffer): void;
  endCopyFrom(): void;
}

/** A bulk COPY statement, in the form of the package's custom queries. */
class BulkInput {
  readonly #text: string;
  readonly #input: Uint8Array;
  readonly #done: () => void;
  readonly #failed: (error: unknown) => void;

  constructor(text: string, input: Uint8Array, done: () => void, failed: (error: unknown) => void) {
    this.#text = text;
    this.#input = input;
    this.#done = done;
    this.#failed = failed;
  }

  submit(wire: Wire): void {
    wire.query(this.#text);
  }

  handleCopyInResponse(wire: Wire): void {
    const { buffer, byteOffset, length } = this.#input;
    wire.sendCopyFromChunk(Buffer.from(buffer, byteOffset, length));
    wire.endCopyFrom();
  }

  handleCommandComplete(): void {}

  handleReadyForQuery(): void {
    this.#done();
  }

  handleError(error: unknown): void {
    this.#failed(error);
  }
}

/** The default if the data source sets none. */
const CONNECT_TIMEOUT: Millis = 10_000;
/** Failure kinds by SQLSTATE prefix. */
const FAILURES: readonly (readonly [code: string, failure: DatabaseFailure])[] = [
  ["23505", "taken"],
  ["42P01", "missing"],
  ["42703", "missing"],
  ["42501", "denied"],
  ["28", "denied"],
  ["08", "away"],
  ["57", "away"],
  ["53300", "away"],
];
/** The server is read-only after a failover; a new connection reaches the new primary. */
const READ_ONLY = "25006";

const NO_PASSWORD = "the database wants a password: add password=… to sql_source, or set PGPASSWORD";
const NO_SETTINGS =
  "PgBouncer does not forward settings: remove them from sql_source and set them on the role (ALTER ROLE … SET …)";

/** A literal specifier in the import would make every server download the package. */
const DRIVER = "./postgres_driver.ts";

export async function connectPostgres(
  source: DatabaseSource,
  files: TlsFiles | undefined,
  connections: number,
  clock: Clock,
): Promise<Database> {
  const { default: { Client, Pool } }: typeof import("./postgres_driver.ts") = await import(DRIVER);
  const { user, password, database, connectTimeout, settings, tls, channelBinding, fallbacks = [] } = source;
  const { application_name: name = "nats-streaming-server", ...others } = settings;
  const servers = [source, ...fallbacks].map(({ host, port }): Server => {
    const pool = new Pool({
      ...{ host, port, user, password, database },
      ssl: tls === undefined ? false : tlsOptions(tls.verify, files),
      enableChannelBinding: channelBinding !== undefined,
      Client: checkingServer(
        containingInputErrors(channelBinding === "require" ? requiringChannelBinding(Client) : Client),
        files?.check,
      ),
      application_name: name,
      options: argumentsOf(source.options, others),
      connectionTimeoutMillis: connectTimeout > 0 ? connectTimeout : CONNECT_TIMEOUT,
      max: connections,
      keepAlive: true,
      async onConnect(client: Client) {
        if (source.needsPrimary === true) await refuseStandby(client);
        if (!(TRANSACTION_LIMIT in settings)) await limitTransactions(client);
      },
    });
    // The pool replaces a broken connection. Without a listener, an error on an idle one would end the process.
    pool.on("error", () => {});
    pool.on("connect", (client: { on(event: "error", heard: () => void): void }) => client.on("error", () => {}));
    return { pool, address: { host, port } };
  });
  return new PooledDatabase(new Postgres(servers, source), source.readTimeout, clock);
}

async function refuseStandby(client: Client): Promise<void> {
  const text = "SHOW transaction_read_only";
  const { rows = [] } = await client.query({ text, rowMode: "array", query_timeout: CONNECT_TIMEOUT });
  if (rows[0]?.[0] !== "off") throw new ReadOnlyServer();
}

function argumentsOf(given: string | undefined, settings: DatabaseSource["settings"]): string {
  const own = Object.entries(settings).map(([key, value]) => `-c ${key}=${value.replaceAll(/([\\ ])/g, "\\$1")}`);
  return [...given === undefined ? [] : [given], ...own].join(" ");
}

const TRANSACTION_LIMIT = "idle_in_transaction_session_timeout";

/** Ignores servers that lack the setting. */
async function limitTransactions(client: Client): Promise<void> {
  const text = `SET ${TRANSACTION_LIMIT} = '${IDLE_TRANSACTION}s'`;
  await client.query({ text, rowMode: "array", query_timeout: CONNECT_TIMEOUT }).catch(() => {});
}

function tlsOptions(verify: "nothing" | "issuer" | "host", files: TlsFiles | undefined) {
  return {
    rejectUnauthorized: verify !== "nothing" && files?.check === undefined,
    ...(verify === "issuer" || files?.check !== undefined ? { checkServerIdentity: () => undefined } : {}),
    ...files,
  };
}

interface Pool {
  connect(): Promise<Client>;
  end(): Promise<void>;
}

interface Server {
  readonly pool: Pool;
  readonly address: Place;
}

class Postgres implements ConnectionPool<Client> {
  /** The server that replied last comes first. */
  #servers: readonly Server[];
  readonly #source: DatabaseSource;
  readonly #hide: (text: string) => string;

  constructor(servers: readonly Server[], source: DatabaseSource) {
    this.#servers = servers;
    this.#source = source;
    this.#hide = hiding(source);
  }

  async take(): Promise<Client> {
    const reasons: string[] = [];
    for (const server of this.#servers) {
      try {
        const client = await server.pool.connect();
        if (server !== this.#servers[0]) this.#servers = [server, ...this.#servers.filter((each) => each !== server)];
        return client;
      } catch (error) {
        const failure = this.failure(error, server.address);
        if (!(failure instanceof DatabaseFailed) || failure.code !== "away") throw failure;
        reasons.push(failure.message);
      }
    }
    throw new DatabaseFailed("away", reasons.join("; "));
  }

  release(client: Client, isBroken: boolean): void {
    client.release(isBroken);
  }

  async run(client: Client, { text, values, input }: Statement): Promise<readonly DatabaseRow[]> {
    if (input !== undefined) {
      await new Promise<void>((done, failed) => client.query(new BulkInput(text, input, done, failed)));
      return [];
    }
    // The statement is unnamed, because PgBouncer loses named ones between transactions.
    const { rows = [] } = await client.query({ text, ...values === undefined ? {} : { values }, rowMode: "array" });
    return rows;
  }

  joined(statements: readonly Statement[]): Statement | undefined {
    const areTexts = statements.every(({ values = [], input }) => values.length === 0 && input === undefined);
    // Several statements in one text are one transaction.
    if (areTexts) return { text: statements.map(({ text }) => text).join(";") };
    return statements.length === 1 ? statements[0] : undefined;
  }

  failure(error: unknown, place: Place = this.#servers[0]?.address ?? this.#source): unknown {
    if (error instanceof DatabaseFailed || !(error instanceof Error)) return error;
    const { code = "" } = error as { code?: unknown };
    const isResponse = /^[0-9A-Z]{5}$/.test(String(code)) && "severity" in error;
    if (/client password must be a/.test(error.message)) return new DatabaseFailed("denied", NO_PASSWORD);
    if (!isResponse) return new DatabaseFailed("away", this.#hide(linkFailure(place, error)));
    if (code === READ_ONLY) return new NotExecuted(this.#hide(`pq: ${error.message}`));
    const failure = FAILURES.find(([start]) => String(code).startsWith(start))?.[1] ?? "refused";
    const hint = error.message.startsWith("unsupported startup parameter") ? `; ${NO_SETTINGS}` : "";
    return new DatabaseFailed(failure, this.#hide(`pq: ${error.message}${hint}`));
  }

  async close(): Promise<void> {
    await Promise.all(this.#servers.map(({ pool }) => pool.end()));
  }
}
