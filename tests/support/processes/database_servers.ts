/**
 * Real PostgreSQL and MariaDB servers from Debian's packages. Each has its own folder, a free port and a socket, and
 * runs as an unprivileged user.
 */
import type { Identity } from "../certificates.ts";
import { eventually } from "../deadline.ts";
import { freePort } from "../ports.ts";
import { findProgram } from "./programs.ts";

export type DatabaseKind = "postgres" | "mysql";

export interface DatabaseServer {
  readonly kind: DatabaseKind;
  readonly port: number;
  /** Returns the data source name of a database, in the format of the Go server's driver. */
  source(database: string): string;
  /** Stops the process with a signal. The databases are kept. */
  stop(signal?: Deno.Signal): Promise<void>;
  /** Restarts the server on the same folder and port, with additional settings. */
  start(settings?: readonly string[]): Promise<void>;
  /** Restarts the server with TLS. */
  encrypt(identity: Identity): Promise<void>;
  /** Sends a signal to the process: `SIGSTOP` freezes it, `SIGCONT` resumes it. */
  signal(signal: Deno.Signal): void;
  /** Runs statements, separated by `;`, as the administrator; returns what they print. */
  run(database: string, statements: string): Promise<string>;
  /** Stops the server and removes its folder. */
  close(): Promise<void>;
}

const PASSWORD = "p@ss:w/rd";
const USER = "nss";

interface Program {
  /** The command that initializes a data folder, run as the server's user. */
  readonly install: (folder: string) => string[];
  readonly serve: (folder: string, port: number) => string[];
  readonly shell: (folder: string, port: number, database: string) => string[];
  /** Settings for TLS. */
  readonly tls: (certificate: string, key: string) => string[];
  readonly grants: string;
  readonly anyDatabase: string;
  readonly source: (port: number, database: string) => string;
  readonly account: string;
}

const folders = postgresFolders();

const programs: Readonly<Record<DatabaseKind, { readonly path: string | undefined; readonly program: Program }>> = {
  postgres: {
    path: folders[0] ?? findProgram("postgres", { remedy: "install Debian's package postgresql" }),
    program: {
      install: (folder) => {
        return [
          `${folders[0]}/initdb`,
          "-D",
          `${folder}/data`,
          "-U",
          "admin",
          "--auth-local=trust",
          "--auth-host=scram-sha-256",
          "--no-sync",
          "-E",
          "UTF8",
        ];
      },
      serve: (folder, port) => {
        const settings = [`listen_addresses=127.0.0.1`, `port=${port}`, `unix_socket_directories=${folder}`];
        return [`${folders[0]}/postgres`, "-D", `${folder}/data`, ...settings.flatMap((each) => ["-c", each])];
      },
      shell: (folder, port, database) => {
        const server = ["-h", folder, "-p", String(port), "-U", "admin", "-d", database];
        return [`${folders[0]}/psql`, ...server, "-v", "ON_ERROR_STOP=1", "-qAtX"];
      },
      tls: (certificate, key) =>
        ["ssl=on", `ssl_cert_file=${certificate}`, `ssl_key_file=${key}`].flatMap((each) => ["-c", each]),
      grants: `create role ${USER} login password '${PASSWORD}'`,
      anyDatabase: "postgres",
      source: (port, database) => {
        return `host=127.0.0.1 port=${port} user=${USER} password='${PASSWORD}' dbname=${database} sslmode=disable`;
      },
      account: "postgres",
    },
  },
  mysql: {
    path: findProgram("mariadbd", { remedy: "install Debian's package mariadb-server" }),
    program: {
      install: (folder) => {
        const options = ["--auth-root-authentication-method=normal", "--skip-test-db"];
        return ["mariadb-install-db", "--no-defaults", ...mariadbFolders(folder), ...options];
      },
      serve: (folder, port) => {
        const own = [...mariadbFolders(folder), `--socket=${folder}/socket`, `--pid-file=${folder}/pid`];
        return [findProgram("mariadbd")!, "--no-defaults", ...own, "--bind-address=127.0.0.1", `--port=${port}`];
      },
      shell: (
        folder,
        _port,
        database,
      ) => ["mariadb", "--no-defaults", "-u", "root", "-S", `${folder}/socket`, "-N", database],
      tls: (certificate, key) => [`--ssl-cert=${certificate}`, `--ssl-key=${key}`],
      grants: `create user ${USER}@'%' identified by '${PASSWORD}'; grant all on \`%\`.* to ${USER}@'%'`,
      anyDatabase: "mysql",
      source: (port, database) => `${USER}:${PASSWORD}@tcp(127.0.0.1:${port})/${database}`,
      account: "mysql",
    },
  },
};

/** Whether this database server is installed. Prints a notice if not. */
export function hasDatabase(kind: DatabaseKind): boolean {
  return programs[kind].path !== undefined;
}

/** At start-up MariaDB deletes every temporary table in its `tmpdir`, so two servers must not share one. */
function mariadbFolders(folder: string): string[] {
  return [`--datadir=${folder}/data`, `--tmpdir=${folder}`];
}

/** Debian installs the programs in a folder per version. */
function postgresFolders(): string[] {
  try {
    return [...Deno.readDirSync("/usr/lib/postgresql")].map(({ name }) => `/usr/lib/postgresql/${name}/bin`)
      .filter((folder) => exists(`${folder}/postgres`));
  } catch {
    return [];
  }
}

function exists(path: string): boolean {
  try {
    return Deno.statSync(path).isFile;
  } catch {
    return false;
  }
}

/** Starts a server with a user that has all privileges on the databases created for it. */
export async function startDatabase(kind: DatabaseKind): Promise<DatabaseServer> {
  const { program } = programs[kind];
  const folder = await Deno.makeTempDir({ prefix: `${kind}-` });
  const account = await accountOf(program.account);
  if (account !== undefined) await Deno.chown(folder, account.uid, account.gid);
  await finish(program.install(folder), account);
  const port = freePort();
  let process: Deno.ChildProcess | undefined;
  const run = (database: string, statements: string) =>
    finish(program.shell(folder, port, database), account, statements);
  const server: DatabaseServer = {
    kind,
    port,
    source: (database) => program.source(port, database),
    run,
    signal: (signal) => process?.kill(signal),
    async start(settings = []) {
      const [command, ...args] = program.serve(folder, port);
      const launcher = new Deno.Command(command!, {
        args: [...args, ...settings],
        ...account,
        cwd: folder,
        stdin: "null",
        stdout: "null",
        stderr: "null",
      });
      let isRunning = false;
      await eventually(() => {
        // PostgreSQL exits at start-up while child processes of a killed predecessor still use its shared memory.
        if (!isRunning) {
          isRunning = true;
          process = launcher.spawn();
          void process.status.then(() => isRunning = false);
        }
        return run(program.anyDatabase, "select 1;").then(() => true, () => undefined);
      }, `a reply from ${kind}`);
    },
    async stop(signal = kind === "postgres" ? "SIGINT" : "SIGTERM") {
      process?.kill(signal);
      await process?.status;
      process = undefined;
    },
    async encrypt({ certificate, key }) {
      for (const [name, text] of [["server.pem", certificate], ["server.key", key]] as const) {
        await Deno.writeTextFile(`${folder}/${name}`, text, { mode: 0o600 });
        if (account !== undefined) await Deno.chown(`${folder}/${name}`, account.uid, account.gid);
      }
      await server.stop();
      await server.start(program.tls(`${folder}/server.pem`, `${folder}/server.key`));
    },
    async close() {
      // After SIGQUIT PostgreSQL waits for its child processes, which would otherwise still write to the folder.
      await server.stop(kind === "postgres" ? "SIGQUIT" : "SIGKILL");
      await Deno.remove(folder, { recursive: true });
    },
  };
  await server.start();
  await run(program.anyDatabase, `${program.grants};`);
  return server;
}

/** Creates an empty database and returns its data source name. */
export async function createDatabase(server: DatabaseServer, name: string): Promise<string> {
  if (server.kind === "postgres") await server.run("postgres", `create database ${name} owner ${USER};`);
  else await server.run("mysql", `create database ${name} character set utf8mb4 collate utf8mb4_bin;`);
  return server.source(name);
}

interface Account {
  readonly uid: number;
  readonly gid: number;
}

/** Neither server runs as root. Returns the account to use instead, or `undefined` if the caller is not root. */
async function accountOf(name: string): Promise<Account | undefined> {
  if (Deno.uid() !== 0) return undefined;
  const line = (await Deno.readTextFile("/etc/passwd")).split("\n").find((each) => each.startsWith(`${name}:`));
  const [, , uid, gid] = (line ?? "nobody:x:65534:65534").split(":");
  return { uid: Number(uid), gid: Number(gid) };
}

/** Runs a command to completion and returns its output. Throws with its error output if it fails. */
async function finish([command, ...args]: string[], account: Account | undefined, input?: string): Promise<string> {
  const process = new Deno.Command(command!, {
    args,
    ...account,
    cwd: "/tmp",
    stdin: input === undefined ? "null" : "piped",
    stdout: "piped",
    stderr: "piped",
  }).spawn();
  if (input !== undefined) {
    const writer = process.stdin.getWriter();
    await writer.write(new TextEncoder().encode(input)).catch(() => {});
    await writer.close().catch(() => {});
  }
  const { success, stdout, stderr } = await process.output();
  if (!success) throw new Error(`${command} failed: ${new TextDecoder().decode(stderr)}`);
  return new TextDecoder().decode(stdout);
}
