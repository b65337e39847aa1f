/** Counts and deletes the channels of a file store one at a time, without recovering any. */
import { FileFailed } from "../../ports/files.ts";
import { StoreFailed } from "../../ports/store.ts";
import type { RecordDigest, StoreSurvey } from "../../ports/store_survey.ts";
import { fileSize } from "../../ports/whole_file.ts";
import { required } from "../../protocol/assert.ts";
import { ChannelRemoval } from "./channel_removal.ts";
import { type FileContext, join } from "./context.ts";
import { diskFailure } from "./disk/mod.ts";
import { type Inspection, inspectServer, scanRecords } from "./inspect.ts";
import type { Inventory } from "./inventory.ts";
import { replayMetadata, SubscriptionReplay } from "./records/mod.ts";

const SUBSCRIPTIONS = "subs.dat", METADATA = ".notes";

/** `folders` has each channel's directory. Returns `undefined` if the store has no readable server record. */
export function surveyOf(
  context: FileContext,
  folders: ReadonlyMap<string, string>,
  inventory: Inventory,
): StoreSurvey | undefined {
  const { ports: { files }, options: { directory }, checksum } = context;
  // Not the store's own: a channel whose deletion has failed may be recovered, and must then stay.
  const removal = new ChannelRemoval(context);
  const inspection = { files, directory, checksum, onCorruption() {} };
  const info = inspectServer(inspection);
  const folderOf = (channel: string) => required(folders.get(channel), "a surveyed channel");
  const sizeOf = (channel: string, file: string) => sizeOrZero(inspection, join(folderOf(channel), file));
  return info && {
    info,
    channels: [...folders.keys()],
    recordBytes: (channel) => sizeOf(channel, SUBSCRIPTIONS) + sizeOf(channel, METADATA),
    read: (channel, digest) => ({
      ...countSubscriptions(inspection, join(folderOf(channel), SUBSCRIPTIONS)),
      records: digestsOf(inspection, join(folderOf(channel), METADATA), digest),
    }),
    async delete(name) {
      const folder = { name, directory: folderOf(name) };
      try {
        inventory.forget(name);
        if (!removal.hasLeft(name)) await removal.remove(folder);
        removal.persist(folder);
      } catch (error) {
        throw diskFailure(error);
      }
    },
  };
}

function sizeOrZero({ files }: Inspection, path: string): number {
  try {
    return files.exists(path) ? fileSize(files, path) : 0;
  } catch (error) {
    if (error instanceof FileFailed) return 0;
    throw error;
  }
}

function countSubscriptions(inspection: Inspection, path: string): { subscriptions: number; pending: number } {
  const replay = new SubscriptionReplay();
  scanRecords(inspection, path, true, (type, bytes, start, end) => replay.apply(type, bytes, start, end));
  const { subscriptions } = replay;
  const pending = subscriptions.values().reduce((sum, { pending }) => sum + pending.size, 0);
  return { subscriptions: subscriptions.size, pending };
}

function digestsOf<T>(inspection: Inspection, path: string, digest: RecordDigest<T>): Iterable<T> {
  const digests = new Map<string, T>();
  // A record that has been replaced may be sealed with a former key, so only the failure of a live one counts.
  const failures = new Map<string, StoreFailed>();
  const records = {
    delete: (key: string) => digests.delete(key) || failures.delete(key),
    set(key: string, text: string): void {
      records.delete(key);
      try {
        const value = digest(key, text);
        if (value !== undefined) digests.set(key, value);
      } catch (error) {
        if (!(error instanceof StoreFailed)) throw error;
        failures.set(key, error);
      }
    },
  };
  scanRecords(inspection, path, true, (type, bytes, start, end) => replayMetadata(records, type, bytes, start, end));
  const [failure] = failures.values();
  if (failure !== undefined) throw failure;
  return digests.values();
}
