/**
 * Writes a Raft directory that a Go server can start from: an empty log and one complete snapshot. Each node of a
 * cluster may write its own: the most up-to-date one becomes leader and sends its snapshot to the others.
 */
import type { Files } from "../../ports/files.ts";
import type { InheritedChannel, InheritedState, LogPosition } from "../../ports/predecessor.ts";
import { boltDatabase } from "./bolt_writer.ts";
import { Snapshot } from "./commands.ts";
import { crc64 } from "./crc64.ts";
import type { SnapshotMeta } from "./snapshot_folder.ts";

export interface GoNodeContent {
  readonly clusterId: string;
  readonly members: readonly string[];
  readonly term: number;
  readonly last: LogPosition;
  readonly state: InheritedState;
}

/** The Go server derives the transfer timeout of a snapshot from its size. */
const MIN_SNAPSHOT_SIZE = 1800;

/** Recreates `directory`, writes the files and fsyncs them. `now` is in Unix milliseconds. */
export function writeGoNode(files: Files, directory: string, content: GoNodeContent, now: number): void {
  const { clusterId, members, last, state } = content;
  const term = Math.max(content.term, last.term);
  // The first entry of a Go cluster's log is its membership.
  const index = Math.max(last.index, 1);
  const name = `${term}-${index}-${now}`;
  const folder = `${directory}/snapshots/${name}`;
  files.removeTree(directory);
  files.makeDirectory(folder);
  const bytes = snapshotBytes(state);
  const meta: SnapshotMeta = {
    Version: 1,
    ID: name,
    Index: index,
    Term: term,
    Peers: null,
    Configuration: {
      Servers: members.map((id) => ({ Suffrage: 0, ID: id, Address: `${clusterId}.${id}.${clusterId}` })),
    },
    ConfigurationIndex: 1,
    Size: bytes.length,
    CRC: btoa(String.fromCharCode(...crc64(bytes))),
  };
  writeFile(files, `${folder}/state.bin`, bytes);
  writeFile(files, `${folder}/meta.json`, new TextEncoder().encode(`${JSON.stringify(meta)}\n`));
  const ids = state.channels.map((channel) =>
    [new TextEncoder().encode(channel.name), number64(idOf(channel))] as const
  );
  const buckets = new Map([
    ["channels", ids],
    ["conf", [[new TextEncoder().encode("CurrentTerm"), number64(term)] as const]],
    ["logs", []],
  ]);
  writeFile(files, `${directory}/raft.log`, boltDatabase(buckets), 0o600);
  for (const each of [folder, `${directory}/snapshots`, directory]) files.syncDirectory(each);
}

function snapshotBytes({ clients, channels }: InheritedState): Uint8Array {
  const content = {
    clients: [...clients],
    channels: channels.map((channel) => ({
      channel: channel.name,
      first: channel.first,
      last: channel.last,
      subscriptions: channel.subscriptions.map(({ state, pending }) => ({
        // The placeholder of an empty group is recognized by its missing client.
        state: [{ ...state, isClosed: state.isClosed && state.queueGroup === "" }],
        pending: [...pending],
      })),
      nextSubscriptionId: channel.highestSubscriptionId + 1,
      channelId: idOf(channel),
    })),
  };
  const padding = new Uint8Array(Math.max(0, MIN_SNAPSHOT_SIZE - Snapshot.size(content) - 3));
  const message = Snapshot.encode({ ...content, padding });
  const whole = new Uint8Array(4 + message.length);
  new DataView(whole.buffer).setUint32(0, message.length, true);
  whole.set(message, 4);
  return whole;
}

/** The Go server treats id 0 as matching any channel of that name. */
function idOf({ id }: InheritedChannel): number {
  return Math.max(id, 1);
}

function number64(value: number): Uint8Array {
  const bytes = new Uint8Array(8);
  new DataView(bytes.buffer).setBigUint64(0, BigInt(value));
  return bytes;
}

function writeFile(files: Files, path: string, bytes: Uint8Array, permissions = 0o644): void {
  const file = files.open(path, { mode: "empty", permissions });
  try {
    file.writeAt(bytes, 0);
    file.syncNow();
  } finally {
    file.close();
  }
}
