/**
 * Decides whether a reload can enable JetStream on a server that started without it. JetStream may select another store,
 * so the streaming server starts again, while the NATS server keeps its connections.
 */
import type { Options } from "../config/mod.ts";
import type { Files } from "../ports/files.ts";
import type { StreamingServer } from "../server/mod.ts";
import { importRoot, isNatsServerStore } from "./nats_server_store.ts";

/** Returns why the server needs a restart instead; `undefined` if it does not. */
export function refusalOfLateJetStream(
  { streaming: before, nats: { jetstreamDomain } }: Options,
  after: Options,
  server: StreamingServer | undefined,
  files: Files,
): string | undefined {
  if (before.ftGroup !== "") return "this server belongs to a fault tolerance group";
  if (server === undefined) return "the store is offline";
  if (after.nats.jetstreamDomain !== jetstreamDomain) return "it has a new domain";
  // The old key is erased, so the store could not be opened again if the new one were wrong.
  if (before.encrypt) return "the store is encrypted";
  const { channels, clients } = server.machine.state;
  const isInUse = channels.size > 0 || clients.size > 0;
  if (isInUse && before.store === "MEMORY") return "the memory store has STAN channels or clients, which would be lost";
  const isSameStore = (["store", "dir", "encrypt"] as const).every((key) => before[key] === after.streaming[key]) &&
    before.cluster.clustered === after.streaming.cluster.clustered;
  if (before.store !== "MEMORY" && !isSameStore) return "it changes the store, its encryption or its cluster";
  const root = importRoot(after);
  // Connected clients could create the streams that are being imported.
  return root !== undefined && isNatsServerStore(files, root) ? `${root} is to be imported` : undefined;
}
