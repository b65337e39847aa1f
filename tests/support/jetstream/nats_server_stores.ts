/** Directories that real nats-servers wrote, with what a client saw when those servers started on them again. */
import { Buffer } from "node:buffer";
import { gunzipSync } from "node:zlib";
import type { Files } from "../../../src/ports/files.ts";
import type { Dump } from "./jetstream_dump.ts";

/** The `key` of the encrypted stores. */
export const STORE_KEY = "a key for tests";

export interface GoldenStore {
  /** For each server, the files below its `store_dir` in base64. */
  readonly servers: readonly Readonly<Record<string, string>>[];
  /** By account. `deliveries` is what each consumer delivered next. */
  readonly accounts: Readonly<Record<string, { streams: Dump; deliveries: Record<string, string[]> }>>;
}

/** `tests/golden/nats_server/make.ts` says what each store holds. */
export function goldenStore(name: string): GoldenStore {
  const packed = Deno.readFileSync(new URL(`../../golden/nats_server/${name}.json.gz`, import.meta.url));
  return JSON.parse(gunzipSync(packed).toString());
}

/** Returns one server's files by their paths below its `store_dir`. */
export function filesOf(store: GoldenStore, server = 0): Map<string, Uint8Array> {
  const entries = Object.entries(store.servers[server]!);
  return new Map(entries.map(([path, content]) => [path, new Uint8Array(Buffer.from(content, "base64"))]));
}

export function writeFiles(files: Files, directory: string, contents: ReadonlyMap<string, Uint8Array>): void {
  for (const [path, content] of contents) {
    const whole = `${directory}/${path}`;
    files.makeDirectory(whole.slice(0, whole.lastIndexOf("/")));
    const file = files.open(whole, { mode: "empty" });
    file.writeAt(content, 0);
    file.close();
  }
}
