/** The ways to move streams. Each starts its servers, lets the histories fill the first one, and moves everything at once. */
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { createInbox } from "@nats-io/transport-node";
import { adminClientOf } from "../../support/admin_client.ts";
import { ApiClient } from "../../support/jetstream/backup_samples.ts";
import { createDatabase, startDatabase } from "../../support/processes/database_servers.ts";
import type { Scenario } from "../../support/scenario.ts";
import { startOracle, startOurs } from "../servers.ts";

export interface RouteContext {
  readonly scenario: Scenario;
  /** The path of nats-server. */
  readonly nats: string;
  /** Runs the first part of every history on this server. */
  readonly fill: (url: string) => Promise<void>;
  /** How often some of these histories have run before. */
  readonly run: number;
}

export interface Route {
  /**
   * What is compared: the original with its copy in this server's format ("ours", and "restarted" after a restart of both)
   * or in nats-server's ("archive"); nats-server with this server after a copy to nats-server ("export"), from its archive
   * ("restore") or from its directory ("import").
   */
  readonly kind: "ours" | "restarted" | "archive" | "export" | "restore" | "import";
  /** Returns the URLs of the two servers on which the histories continue. */
  readonly run: (context: RouteContext) => Promise<readonly [expected: string, actual: string]>;
}

type Start = (scenario: Scenario, name: string) => Promise<string>;

const onDisk = (...args: string[]): Start => async (scenario, name) =>
  (await scenario.server(["-js", "-sd", name, ...args])).url;
const standalone = onDisk();
const encrypted = onDisk("-encrypt", "-encryption_key", "key");
const cluster: Start = async (scenario) => (await startOurs(scenario, 3))[0] ?? "";
const sql: Start = async (scenario, name) => {
  const database = await startDatabase("postgres");
  scenario.finally(() => database.close());
  const source = await createDatabase(database, name);
  return (await scenario.server(["-js", "-store", "sql", "-sql_driver", "postgres", "-sql_source", source])).url;
};

function byBackup(from: Start, to: Start): Route {
  return {
    kind: "ours",
    async run({ scenario, fill }) {
      const [origin, copy] = await Promise.all([from(scenario, "origin"), to(scenario, "copy")]);
      await fill(origin);
      await adminClientOf(origin)("backup", `${scenario.folder}/backup`, "--fast");
      await adminClientOf(copy)("restore", `${scenario.folder}/backup`);
      return [origin, copy];
    },
  };
}

/** Shows that the restored state is durable. A restart loses what only a leader knows, so both servers have one. */
async function byBackupAndRestart(context: RouteContext): Promise<[string, string]> {
  const { scenario } = context;
  await byBackup(standalone, standalone).run(context);
  await Promise.all(scenario.servers.map((server) => server.terminate()));
  return await Promise.all([standalone(scenario, "origin"), standalone(scenario, "copy")]);
}

/**
 * Makes the requests of `nats stream backup` and `nats stream restore` for every stream, origins first. Only a
 * `twin` may refuse one.
 */
async function transferArchives(from: string, to: string, twin?: string): Promise<void> {
  await ApiClient.use(from, async (source) => {
    const names: string[] = (await source.api("STREAM.NAMES")).streams;
    for (const name of names.toSorted().reverse()) {
      const { config, state, chunks } = await archiveOf(source, name);
      await Promise.all([to, ...twin === undefined ? [] : [twin]].map((url) =>
        ApiClient.use(url, async (target) => {
          const { deliver_subject: subject } = await target.api(`STREAM.RESTORE.${name}`, { config, state });
          for (const chunk of chunks) await target.connection.request(subject, chunk, { timeout: 30_000 });
          const { error } = await target.request(subject, "");
          assert.ok(error === undefined || url === twin, `${url} has refused stream ${name}: ${error?.description}`);
        })
      ));
    }
  });
}

async function archiveOf(
  client: ApiClient,
  name: string,
): Promise<{ config: object; state: object; chunks: Uint8Array[] }> {
  const subscription = client.connection.subscribe(createInbox());
  const { config, state } = await client.api(`STREAM.SNAPSHOT.${name}`, { deliver_subject: subscription.getSubject() });
  const chunks: Uint8Array[] = [];
  for await (const chunk of subscription) {
    if (chunk.data.length === 0) break;
    chunks.push(chunk.data);
    chunk.respond();
  }
  return { config, state, chunks };
}

/** The import is compared with nats-server's own start on the same directory. */
function byDirectory(signal: Deno.Signal): Route {
  return {
    kind: "import",
    async run({ scenario, nats, fill }) {
      await fill(await startOracle(scenario, nats, "origin"));
      await scenario.servers[0]?.terminate(signal);
      cpSync(`${scenario.folder}/origin`, `${scenario.folder}/copy`, { recursive: true });
      return await Promise.all([startOracle(scenario, nats, "origin"), standalone(scenario, "copy")]);
    },
  };
}

function toNats(move: (from: string, to: string) => Promise<unknown>): Route {
  return {
    kind: "export",
    async run({ scenario, nats, fill }) {
      const [origin, copy] = await Promise.all([standalone(scenario, "origin"), startOracle(scenario, nats, "copy")]);
      await fill(origin);
      await move(origin, copy);
      return [copy, origin];
    },
  };
}

export const ROUTES: ReadonlyMap<string, Route> = new Map<string, Route>([
  ["backup", byBackup(standalone, standalone)],
  ["restart", { kind: "restarted", run: byBackupAndRestart }],
  ["to-cluster", byBackup(standalone, cluster)],
  ["from-cluster", byBackup(cluster, standalone)],
  ["encrypted", byBackup(encrypted, encrypted)],
  ["sql", byBackup(sql, sql)],
  ["archive", {
    kind: "archive",
    async run({ scenario, fill }) {
      const [origin, copy] = await Promise.all([standalone(scenario, "origin"), standalone(scenario, "copy")]);
      await fill(origin);
      await transferArchives(origin, copy);
      return [origin, copy];
    },
  }],
  // A restore that differs from the original passes if it equals nats-server's own restore of the same archive.
  ["from-nats", {
    kind: "restore",
    async run({ scenario, nats, fill, run }) {
      const [origin, twin, copy] = await Promise.all([
        startOracle(scenario, nats, "origin"),
        run % 2 === 1 ? startOracle(scenario, nats, "twin") : undefined,
        standalone(scenario, "copy"),
      ]);
      await fill(origin);
      await transferArchives(origin, copy, twin);
      return [twin ?? origin, copy];
    },
  }],
  ["to-nats", toNats(transferArchives)],
  ["migrate", toNats((from, to) => adminClientOf(from)("jetstream", "copy", "--once", "--whole", "--to", to))],
  ["stopped", byDirectory("SIGTERM")],
  ["killed", byDirectory("SIGKILL")],
]);
