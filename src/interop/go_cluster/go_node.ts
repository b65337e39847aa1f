/** A Go node's directory as the predecessor of this server's node. */
import type { FileLock, Files, OpenFile } from "../../ports/files.ts";
import type {
  InheritedChannel,
  InheritedState,
  LoggedMessages,
  LogPosition,
  Predecessor,
  Predecessors,
} from "../../ports/predecessor.ts";
import type { MessageVisitor } from "../../ports/store.ts";
import { joined } from "../../protocol/bytes/bytes.ts";
import { StartFailed } from "../../protocol/errors.ts";
import type { SubscriptionState } from "../../protocol/messages/stored_records.ts";
import type { Sequence } from "../../protocol/units.ts";
import { isPublish, type MessageTaker, type Publish, readPublish } from "./commands.ts";
import { GoFileCorrupt } from "./corruption.ts";
import { EntryType } from "./log_entry.ts";
import {
  holdsGoNode,
  type NodePast,
  openedCommand,
  type ReadingOptions,
  readNodePast,
  SealedWithAnotherKey,
} from "./node_past.ts";
import { RaftLog } from "./raft_log.ts";
import { type Channel, type State, subscriptionsOf } from "./state.ts";

/** The directory to which a Go node's files are moved when they are no longer needed. */
const ASIDE = "go-server";

/** Go nodes as predecessors, in directories `<cluster log path>/<cluster id>`. */
export function goPredecessors(files: Files, options: ReadingOptions): Predecessors {
  return {
    open: (directory) => openGoNode(files, directory, options),
    isIn: (directory) => holdsGoNode(files, directory),
    setAside: (directory) => setGoNodeAside(files, directory),
    placeAside: (directory) => files.exists(`${directory}/${ASIDE}`) ? `${directory}/${ASIDE}` : undefined,
  };
}

/**
 * Opens a directory if it is a Go node's, and locks Go servers out of it. Throws StartFailed, without changing
 * anything, if it cannot be taken over.
 */
function openGoNode(files: Files, directory: string, options: ReadingOptions): Predecessor | undefined {
  if (!holdsGoNode(files, directory)) return undefined;
  const path = `${directory}/raft.log`;
  const lock = files.lock(path);
  if (lock === undefined) {
    throw new StartFailed(`${path} is in use: a Go server runs on it. Stop that one first`);
  }
  let file: OpenFile | undefined;
  try {
    const past = readNodePast(files, directory, options);
    file = files.open(path, { mode: "read" });
    return new GoNode(options, past, lock, file);
  } catch (cause) {
    file?.close();
    lock.release();
    if (!(cause instanceof GoFileCorrupt || cause instanceof SealedWithAnotherKey)) throw cause;
    throw new StartFailed(cause.message, 1, { cause });
  }
}

/** The messages of one log entry. */
interface Logged extends Publish {
  readonly index: number;
}

class GoNode implements Predecessor {
  readonly members: readonly string[];
  readonly term: number;
  readonly last: LogPosition;
  readonly state: InheritedState;
  readonly #options: ReadingOptions;
  readonly #past: NodePast;
  readonly #lock: FileLock;
  readonly #file: OpenFile;
  readonly #log: RaftLog;
  #logged: Map<string, Logged[]> | undefined;

  constructor(
    options: ReadingOptions,
    past: NodePast,
    lock: FileLock,
    file: OpenFile,
  ) {
    this.#options = options;
    this.#past = past;
    this.#lock = lock;
    this.#file = file;
    this.#log = new RaftLog(file);
    this.members = past.members.map(({ id }) => id).sort();
    this.term = past.term;
    this.last = past.last;
    this.state = inheritedState(past.state);
  }

  storedId(channel: string): number {
    return this.#past.channelIds.get(channel) ?? 0;
  }

  newestMessages(maxBytes: number): readonly LoggedMessages[] {
    const first = this.#past.snapshotIndex + 1;
    for (let entries = 256;; entries *= 4) {
      const from = Math.max(first, this.last.index - entries + 1);
      const found = this.#messagesFrom(from);
      const bytes = found.reduce((sum, one) => sum + one.bytes.length, 0);
      if (from > first && bytes < maxBytes) continue;
      return newest(found, maxBytes);
    }
  }

  readMessages(channel: string, from: Sequence, to: Sequence, visit: MessageVisitor): void {
    this.#logged ??= this.#findMessages();
    for (const { index, first, last } of this.#logged.get(channel) ?? []) {
      if (last < from || first > to) continue;
      this.#log.read(index, ({ data }) => {
        readPublish(this.#opened(data), (sequence, bytes, start, end) => {
          if (sequence >= from && sequence <= to) visit(sequence, bytes, start, end);
        });
        return false;
      });
    }
  }

  close(): void {
    this.#file.close();
    this.#lock.release();
  }

  #opened(data: Uint8Array): Uint8Array {
    return openedCommand(data, this.#options, this.#file.path);
  }

  /** Reads the publishes to channels that still exist, starting at entry `from`. */
  #readPublishes(from: number, take: (publish: Publish, index: number, command: Uint8Array) => void): void {
    this.#log.read(from, ({ index, type, data }) => {
      if (type !== EntryType.command || data.length === 0) return;
      const command = this.#opened(data);
      const publish = isPublish(command) ? readPublish(command) : undefined;
      if (publish === undefined) return;
      const channel = this.#past.state.channels.get(publish.channel);
      const isOfThisOne = channel !== undefined &&
        (publish.channelId !== 0 && channel.id !== 0 ? publish.channelId === channel.id : index >= channel.since);
      if (isOfThisOne) take(publish, index, command);
    });
  }

  #findMessages(): Map<string, Logged[]> {
    const found = new Map<string, Logged[]>();
    this.#readPublishes(1, (publish, index) => {
      let list = found.get(publish.channel);
      if (list === undefined) found.set(publish.channel, list = []);
      list.push({ ...publish, index });
    });
    return found;
  }

  #messagesFrom(from: number): LoggedMessages[] {
    const found: LoggedMessages[] = [];
    this.#readPublishes(from, ({ channel, first }, _index, command) => {
      const pieces: Uint8Array[] = [];
      const take: MessageTaker = (_sequence, bytes, start, end) => void pieces.push(bytes.slice(start, end));
      readPublish(command, take);
      found.push({ channel, first, lengths: pieces.map(({ length }) => length), bytes: joined(pieces) });
    });
    return found;
  }
}

/** Durably moves a Go node's files into a subdirectory, and returns its path. Files that are already there are kept. */
function setGoNodeAside(files: Files, directory: string): string {
  const aside = `${directory}/${ASIDE}`;
  files.makeDirectory(`${aside}/snapshots`);
  files.syncDirectory(directory);
  const snapshots = `${directory}/snapshots`;
  const folders = files.exists(snapshots) ? files.list(snapshots).filter((entry) => entry.isDirectory) : [];
  // The log moves last: its presence shows that the move is incomplete.
  for (const name of [...folders.map((folder) => `snapshots/${folder.name}`), "raft.log"]) {
    if (!files.exists(`${directory}/${name}`)) continue;
    if (files.exists(`${aside}/${name}`)) files.removeTree(`${aside}/${name}`);
    files.rename(`${directory}/${name}`, `${aside}/${name}`);
  }
  files.syncDirectory(`${aside}/snapshots`);
  files.syncDirectory(aside);
  if (files.exists(snapshots)) files.syncDirectory(snapshots);
  files.syncDirectory(directory);
  return aside;
}

/** Returns the end of the list that fits in `maxBytes`. */
function newest(found: readonly LoggedMessages[], maxBytes: number): readonly LoggedMessages[] {
  let from = found.length;
  for (let bytes = 0; from > 0; from--) {
    bytes += found[from - 1]!.bytes.length;
    if (bytes > maxBytes) break;
  }
  return found.slice(from);
}

/** Converts the state to stored records, the form in which this server also reads its own state. */
function inheritedState({ clients, channels }: State): InheritedState {
  return { clients: [...clients.values()], channels: [...channels.values()].map(inheritedChannel) };
}

function inheritedChannel(channel: Channel): InheritedChannel {
  const { name, id, since, first, last, lastTimestamp, nextSubscriptionId, groups } = channel;
  const subscriptions = subscriptionsOf(channel).map(({ pending, ...state }) => ({
    state: state as SubscriptionState,
    pending: [...pending].sort((a, b) => a - b),
  }));
  // The pending messages of departed members have no owner until the new server reassigns them.
  for (const { name: queueGroup, left } of groups.values()) {
    if (left.size === 0) continue;
    const pending = [...left].sort((a, b) => a - b);
    subscriptions.push({ state: { ...NOBODY, queueGroup }, pending });
  }
  return { name, id, since, first, last, lastTimestamp, subscriptions, highestSubscriptionId: nextSubscriptionId - 1 };
}

/** A placeholder member that holds only pending messages. */
const NOBODY: SubscriptionState = {
  id: 0,
  clientId: " ",
  queueGroup: "",
  inbox: "",
  ackInbox: "",
  maxInFlight: 0,
  ackWaitInSecs: 0,
  durableName: "",
  lastSent: 0,
  isDurable: false,
  isClosed: false,
};
