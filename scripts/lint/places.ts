/** Classifies files by path for the lint rules. */
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../..", import.meta.url)).replaceAll("\\", "/");

/** A path from the repository's root with forward slashes, e.g. `src/store/mod.ts`. */
export function repositoryPath(filename: string): string {
  const path = filename.replace(/^file:\/\//, "").replaceAll("\\", "/");
  return path.startsWith(root) ? path.slice(root.length) : path;
}

/** Tests, their support code and scripts are exempt from the rules. */
export function isTest(path: string): boolean {
  return path.startsWith("tests/") || path.startsWith("scripts/") || /_(test|bench)\.ts$/.test(path);
}

/** Browser scripts, which the server only serves. */
export function isForBrowsers(path: string): boolean {
  return path.startsWith("src/") && path.endsWith(".js");
}

/** Pure code takes time and randomness as arguments and is synchronous. */
export function isPure(path: string): boolean {
  return !isTest(path) && (pureFolders.some((folder) => path.startsWith(folder)) || pureFiles.includes(path));
}

const pureFolders = ["src/protocol/", "src/streaming/", "src/raft/core/", "src/config/", "src/nats/wire/"];
const pureFiles = [
  ...[
    "names",
    "plan",
    "plan_file",
    "channel_message",
    "publish_answer",
    "copy_window",
    "pace",
    "progress",
    "consumer_place",
  ]
    .map((name) => `src/interop/migrate/${name}.ts`),
  "src/raft/log/wal_format.ts",
  "src/store/retention.ts",
  "src/store/file/format/record.ts",
  "src/store/file/format/message_index.ts",
];
