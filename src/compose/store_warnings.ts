/** Warnings about where streams are stored, for the log and the status page. */
import type { Options } from "../config/mod.ts";
import { importRoot, natsServerRoot, unreadNatsServerStore } from "./nats_server_store.ts";
import type { Host } from "./running_server.ts";

export function storeWarnings(options: Options, { system, defaultStoreDir = "" }: Host): string[] {
  const { nats, streaming } = options;
  // With an external NATS server, JetStream and its directory are that server's.
  if (!nats.jetstream || streaming.natsServer !== "") return [];
  const directories = new Set([nats.storeDir || defaultStoreDir, streaming.store === "FILE" ? streaming.dir : ""]);
  const warnings = [...nats.jetstreamImport === "off" ? [] : directories].flatMap((path) =>
    path === "" || natsServerRoot(path) === importRoot(options) ? [] : unreadNatsServerStore(system.files, path) ?? []
  );
  if (streaming.store === "MEMORY") {
    warnings.push("JetStream keeps streams in memory only and loses them when the server stops; set -store_dir");
  }
  if (streaming.isDirTemporary === true) {
    warnings.push(
      `JetStream stores this node's data in the temporary directory ${streaming.dir}, which the system may ` +
        "clear at a reboot; set -store_dir",
    );
  }
  return warnings;
}
