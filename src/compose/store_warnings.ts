/** Warnings about where streams are stored, for the log and the status page. */
import type { Options } from "../config/mod.ts";
import { unreadNatsServerStore } from "./nats_server_store.ts";
import type { Host } from "./running_server.ts";

export function storeWarnings({ nats, streaming }: Options, { system, defaultStoreDir = "" }: Host): string[] {
  // With an external NATS server, JetStream and its directory are that server's.
  if (!nats.jetstream || streaming.natsServer !== "") return [];
  const directories = new Set([nats.storeDir || defaultStoreDir, streaming.store === "FILE" ? streaming.dir : ""]);
  const warnings = [...directories].flatMap((path) =>
    path === "" ? [] : unreadNatsServerStore(system.files, path) ?? []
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
