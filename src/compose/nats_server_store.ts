/** Finds the streams that a nats-server left in a directory, and decides whether a start imports them. */
import type { Options } from "../config/mod.ts";
import { FileFailed, type Files } from "../ports/files.ts";
import { shellWord } from "../protocol/shell_word.ts";
import type { ServerInfo } from "../protocol/messages/stored_records.ts";

/** A line names this many streams. */
const NAMES_MAX = 10;

/** The values of {@link ServerInfo.natsImport}. `DONE` is followed by the fingerprint of the imported directory. */
export const PENDING = "pending";
export const DONE = "done ";

/**
 * - `first start`: this server has never run on the store, so nobody can have used it without the streams.
 * - `resumed`, `asked`: an earlier start began the import, or `-js_import` demands it.
 * - `served before`: clients may rely on the store as it is, so the import needs to be asked for.
 */
export type ImportDecision = "first start" | "resumed" | "asked" | "done" | "off" | "served before";

export function decideImport(mode: string, info: ServerInfo | undefined): ImportDecision {
  const { account = "", natsImport = "" } = info ?? {};
  if (natsImport.startsWith(DONE)) return "done";
  if (mode === "off") return "off";
  if (account === "") return "first start";
  if (natsImport === PENDING) return "resumed";
  return mode === "on" || mode === "partial" ? "asked" : "served before";
}

/** Returns where nats-server keeps its streams. */
export function natsServerRoot(storeDir: string): string {
  return `${storeDir.replace(/\/+$/, "")}/jetstream`;
}

/** Returns the directory that a start can import; `undefined` if the options rule an import out. */
export function importRoot({ nats, streaming }: Options): string | undefined {
  const isPossible = nats.jetstream && streaming.natsServer === "" && nats.storeDir !== "" &&
    streaming.store !== "MEMORY" && streaming.cluster.forceMembers.length === 0;
  return isPossible ? natsServerRoot(nats.storeDir) : undefined;
}

/**
 * Returns `<root> holds 2 streams of a nats-server (A, B)`, or `undefined` if it holds none. nats-server keeps each stream in
 * `<account>/streams/<name>`.
 */
export function describeStreams(files: Files, root: string): string | undefined {
  const names = directoriesIn(files, root).flatMap((account) => directoriesIn(files, `${root}/${account}/streams`));
  if (names.length === 0) return undefined;
  const more = names.length > NAMES_MAX ? `, and ${names.length - NAMES_MAX} more` : "";
  const count = names.length === 1 ? "1 stream" : `${names.length} streams`;
  return `${root} holds ${count} of a nats-server (${names.sort().slice(0, NAMES_MAX).join(", ")}${more})`;
}

/** Whether a nats-server has used the directory, even if it placed no stream on that server. */
export function isNatsServerStore(files: Files, root: string): boolean {
  return directoriesIn(files, root).some((account) =>
    directoriesIn(files, `${root}/${account}/streams`).length > 0 ||
    directoriesIn(files, `${root}/${account}/_js_`).includes("_meta_")
  );
}

/** Throws FileFailed if the directory exists and cannot be listed, because it may then hold streams. */
export function checkReadable(files: Files, root: string): void {
  if (!files.exists(root)) return;
  for (const { name, isDirectory } of files.list(root)) {
    if (isDirectory && name !== "lost+found") files.list(`${root}/${name}`);
  }
}

/** Returns the warning about streams in a directory that this server, with its options, does not import. */
export function unreadNatsServerStore(files: Files, storeDir: string): string | undefined {
  const found = describeStreams(files, natsServerRoot(storeDir));
  return found && `${found}. Clients do not see these streams. To import them, start with -store_dir ` +
      `${shellWord(storeDir)} -js_import on, and a store other than MEMORY`;
}

function directoriesIn(files: Files, path: string): string[] {
  try {
    return files.list(path).filter(({ isFile, name }) => !isFile && !name.startsWith(".")).map(({ name }) => name);
  } catch (error) {
    if (error instanceof FileFailed) return [];
    throw error;
  }
}
