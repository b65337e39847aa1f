/** Starts servers in the test's own process on a copy of a golden nats-server store. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { fileURLToPath } from "node:url";
import { connect, type NatsConnection, type NodeConnectionOptions } from "@nats-io/transport-node";
import { inspect } from "../../../src/commands/inspect.ts";
import type { CommandIo } from "../../../src/commands/command.ts";
import { serve } from "../../../src/compose/mod.ts";
import { parseCommandLine } from "../../../src/config/with_files.ts";
import { metaSum } from "../../../src/interop/nats_store/mod.ts";
import { FileFailed, type Files } from "../../../src/ports/files.ts";
import { systemWith } from "../../../src/process/mod.ts";
import { systemFiles } from "../../../src/system/mod.ts";
import { type Dump, dumpDeliveries, dumpStreams } from "./jetstream_dump.ts";
import { filesOf, type GoldenStore, goldenStore, writeFiles } from "./nats_server_stores.ts";
import { RecordingLog } from "../recording_log.ts";
import type { Scenario } from "../scenario.ts";

export class OldDirectory {
  readonly store: GoldenStore;
  /** The `store_dir`, and its subdirectory `jetstream`. */
  readonly directory: string;
  readonly root: string;
  readonly #fixture: Scenario;

  /** `server`: which of a cluster's directories. */
  constructor(fixture: Scenario, name: string, server = 0) {
    this.#fixture = fixture;
    this.store = goldenStore(name);
    this.directory = `${fixture.folder}/data${server}`;
    this.root = `${this.directory}/jetstream`;
    writeFiles(systemFiles(), this.directory, filesOf(this.store, server));
  }

  /** `path` is below the streams of the global account. */
  change(path: string, change: (bytes: Uint8Array) => Uint8Array): void {
    const whole = `${this.root}/$G/streams/${path}`;
    Deno.writeFileSync(whole, change(Deno.readFileSync(whole)));
  }

  /** Adds settings to `<stream>` or `<stream>/<consumer>`. */
  reconfigure(name: string, settings: object): void {
    const folder = name.replace("/", "/obs/");
    this.change(`${folder}/meta.inf`, (bytes) => {
      const meta = new TextEncoder().encode(
        JSON.stringify({ ...JSON.parse(new TextDecoder().decode(bytes)), ...settings }),
      );
      this.change(`${folder}/meta.sum`, () => new TextEncoder().encode(metaSum(name, meta)));
      return meta;
    });
  }

  /** Returns a copy of a store that the Go server wrote, with its channel under each of these names. */
  goStore(channels: readonly string[]): string {
    const original = fileURLToPath(new URL("../../golden/store_tiny", import.meta.url));
    const store = `${this.#fixture.folder}/stan`;
    const copy = (from: string, to: string) => {
      Deno.mkdirSync(to, { recursive: true });
      for (const { name, isFile } of Deno.readDirSync(from)) {
        if (isFile) Deno.copyFileSync(`${from}/${name}`, `${to}/${name}`);
      }
    };
    copy(original, store);
    for (const channel of channels) copy(`${original}/foo`, `${store}/${channel}`);
    return store;
  }

  /** Rejects if the start fails. After `writesBeforeCrash` writes, every change to the disk fails. */
  async start(args: readonly string[] = [], config = "", { writesBeforeCrash = Infinity } = {}) {
    const all = ["-js", "-sd", this.directory, "-a", "127.0.0.1", "-p", "-1", "-c", "x.conf", ...args];
    const parsed = parseCommandLine(all, { read: () => config, env: () => undefined });
    assert.ok(parsed.kind === "run", parsed.kind === "exit" ? parsed.stderr : "");
    const log = new RecordingLog();
    const files = writesBeforeCrash === Infinity ? systemFiles() : crashing(systemFiles(), writesBeforeCrash);
    const system = { ...systemWith(files), log, natsLog: log };
    this.#fixture.finally(() => system.passwords.close());
    const failed = Promise.withResolvers<string>();
    const server = await serve(parsed.options, {
      ...{ system, runtime: "", openFiles: () => ({ open: 0, max: 0 }) },
      ...{ monitor: () => Promise.resolve(undefined), onFatal: failed.resolve },
    });
    this.#fixture.finally(() => server.stop().catch(() => {}));
    const connectClient = async (options: NodeConnectionOptions = {}) => {
      const nc = await connect({ servers: server.url, reconnect: false, timeout: 60_000, ...options });
      this.#fixture.finally(() => nc.close());
      return nc;
    };
    return { server, log, failed: failed.promise, connect: connectClient };
  }

  async inspect(...args: string[]): Promise<{ code: number; text: string }> {
    let text = "";
    const io = { files: systemFiles(), systemWith, environment() {}, print: (more: string) => void (text += more) };
    return { code: await inspect.run(args, io as unknown as CommandIo), text };
  }
}

function crashing(files: Files, writes: number): Files {
  const guarded = <T extends object>(target: T, counted: string, others: readonly string[]): T =>
    new Proxy(target, {
      get(_, name: string) {
        const value = Reflect.get(target, name);
        if (name === "writeWithin") return undefined;
        if (typeof value !== "function") return value;
        return (...args: unknown[]) => {
          if (name === counted) writes--;
          if (writes < 0 && (name === counted || others.includes(name))) throw new FileFailed("other", "", "crashed");
          const result = value.apply(target, args);
          return name === "open" ? guarded(result, "writeAt", ["truncate"]) : result;
        };
      },
    });
  return guarded(files, "", ["rename", "remove", "removeTree", "makeDirectory"]);
}

/** Returns a digest of each file below a directory, without the hidden ones that opening a store adds. */
export function contentsOf(directory: string): Record<string, string> {
  return Object.fromEntries([...Deno.readDirSync(directory)].flatMap(({ name, isDirectory }) => {
    const path = `${directory}/${name}`;
    if (isDirectory) return Object.entries(contentsOf(path));
    return name.startsWith(".") ? [] : [[path, createHash("sha256").update(Deno.readFileSync(path)).digest("hex")]];
  }));
}

/** Asserts that an account has the streams that nats-server served, and that its consumers deliver the same next. */
export async function assertServes(nc: NatsConnection, store: GoldenStore, account = "$G"): Promise<void> {
  const { streams, deliveries } = store.accounts[account]!;
  const found: Dump = await dumpStreams(nc);
  assert.deepEqual(Object.keys(found).sort(), Object.keys(streams).sort());
  for (const [name, stream] of Object.entries(streams)) assert.deepEqual({ [name]: found[name] }, { [name]: stream });
  assert.deepEqual(await dumpDeliveries(nc, streams), deliveries);
}
