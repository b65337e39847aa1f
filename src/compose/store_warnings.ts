/** Warnings about where streams are stored, for the log and the status page. */
import type { Options } from "../config/mod.ts";
import { smallestDisk } from "../protocol/disk_budget.ts";
import { formatBytes } from "../protocol/measures.ts";
import { shellWord } from "../protocol/shell_word.ts";
import { importRoot, natsServerRoot, unreadNatsServerStore } from "./nats_server_store.ts";
import type { Host } from "./running_server.ts";

export function storeWarnings(options: Options, host: Host): string[] {
  return [...otherStoreWarnings(options, host), ...placeWarnings(options, host), ...sizeWarnings(options, host)];
}

/** `-store_dir data` has its store in `data/streaming`, and `-dir data` in `data`. Whoever mixes them sees no data. */
function otherStoreWarnings({ streaming: { store, dir } }: Options, { system: { files } }: Host): string[] {
  if (store !== "FILE") return [];
  const own = dir.replace(/(?<=.)[\\/]+$/, "");
  const parent = /^(?:(.*)[\\/])?streaming$/.exec(own);
  const places = [`${own}/streaming`, ...parent === null ? [] : [parent[1] ?? "."]];
  return places.filter((place) => files.exists(`${place}/server.dat`)).map((place) =>
    `${place} holds another store, whose streams and channels this server does not serve: it uses ${own}. To serve ` +
    `them, start with -store file -dir ${shellWord(place)}; if they are not needed, move ${
      place === `${own}/streaming` ? "that directory" : `all in it except "streaming"`
    } away`
  );
}

/** On a smaller disk, the largest message and its copy in the log need more than the space that is kept free. */
function sizeWarnings({ nats, streaming: { store, dir, cluster } }: Options, { system }: Host): string[] {
  const least = smallestDisk(nats.maxPayload);
  const paths = [store === "FILE" ? dir : "", cluster.clustered ? cluster.logPath ?? "" : ""];
  return paths.filter((path) => path !== "").flatMap((path) => {
    const size = system.files.space?.(path)?.size || Infinity;
    if (size >= least) return [];
    return `The disk of ${path} has ${formatBytes(size)} and may not recover by itself once it is full; ` +
      `give it at least ${formatBytes(least)}, or lower max_payload`;
  }).slice(0, 1);
}

function placeWarnings(options: Options, { system, defaultStoreDir = "" }: Host): string[] {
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
