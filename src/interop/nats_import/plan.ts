/**
 * Decides what an import takes from which directory, and finds every reason to stop before anything is changed. Nothing is
 * left out silently: a whole stream only if the operator names it, anything less only in a partial import.
 */
import type { StoredConsumer } from "../nats_store/mod.ts";
import { checkLoad, type StreamConfig } from "../../protocol/jetstream/mod.ts";
import { formatBytes } from "../../protocol/measures.ts";
import { shellWord } from "../../protocol/shell_word.ts";
import { SubjectMap } from "../../protocol/subjects/subject_map.ts";
import type { Nanos, Sequence } from "../../protocol/units.ts";
import { type Inventory, isSkipped, type StreamCopy } from "./inventory.ts";
import { bestConsumers, bestReplica, divergentReplica, remainingCorruption, type Replica } from "./replicas.ts";
import { NATS_RETAINED_STREAM, NATS_SESSION_STREAM } from "../../protocol/mqtt_names.ts";

/** What this server's store holds. */
export interface ExistingData {
  /** The account of the STAN channels. */
  readonly account: string;
  /** The channels that are not streams. */
  readonly channels: readonly string[];
  readonly streams: readonly { account: string; name: string; created: Nanos; last: Sequence }[];
  /** `max_file_store`; negative if there is no limit. */
  readonly storageLimit: number;
}

export interface PlannedStream extends Replica {
  /** The stream as messages name it. */
  readonly label: string;
  readonly config: StreamConfig;
  readonly consumers: readonly StoredConsumer[];
  /** An interrupted import has loaded it already. */
  readonly isImported: boolean;
}

export interface Plan {
  /** Origins come before their mirrors. */
  readonly streams: readonly PlannedStream[];
  /** The import must not begin while there are any. Each says what to choose. */
  readonly problems: readonly string[];
  readonly warnings: readonly string[];
  /** The bytes that each node still has to write. */
  readonly diskNeeded: number;
}

export const GLOBAL_ACCOUNT = "$G";
/** What a file store adds to nats-server's size of a message, for its record header and its index entry. */
const MESSAGE_OVERHEAD = 40;
const PARTIAL = "-js_import partial";

/** `isOneOfSeveral`: the other servers' directories are not at hand, but will be for the import itself. */
export function planImport(inventories: readonly Inventory[], existing: ExistingData, isOneOfSeveral = false): Plan {
  return new Planner(inventories, existing, isOneOfSeveral).plan();
}

type Copy = StreamCopy & { readonly node: string };

class Planner {
  readonly #inventories: readonly Inventory[];
  readonly #existing: ExistingData;
  readonly #isOneOfSeveral: boolean;
  readonly #isPartial: boolean;
  readonly #problems: string[] = [];
  readonly #warnings: string[] = [];

  constructor(inventories: readonly Inventory[], existing: ExistingData, isOneOfSeveral: boolean) {
    this.#inventories = inventories;
    this.#existing = existing;
    this.#isOneOfSeveral = isOneOfSeveral;
    this.#isPartial = inventories.some(({ isPartial }) => isPartial);
  }

  plan(): Plan {
    const skip = [...new Set(this.#inventories.flatMap(({ skip }) => skip))];
    const copies = this.#inventories.flatMap(({ node, streams }) => streams.map((copy) => ({ ...copy, node })));
    this.#checkServers();
    for (const entry of this.#isOneOfSeveral ? [] : skip) {
      if (copies.some((copy) => isSkipped([entry], copy))) continue;
      this.#warnings.push(`-js_import_skip names ${JSON.stringify(entry)}, which is no stream in the directory`);
    }
    const streams = [...Map.groupBy(copies, ({ account, name }) => `${account}/${name}`).values()].flatMap((all) => {
      if (!isSkipped(skip, all[0]!)) return this.#planStream(all) ?? [];
      this.#warnings.push(`${labelOf(all[0]!)} is left out, as -js_import_skip says`);
      return [];
    });
    const missing = streams.filter(({ isImported }) => !isImported);
    this.#checkSubjects(missing);
    const diskNeeded = missing.reduce((sum, { content }) => sum + content.bytes + content.count * MESSAGE_OVERHEAD, 0);
    this.#checkSpace(streams, diskNeeded);
    const copiesOthers = ({ config }: PlannedStream) =>
      Number(config.mirror !== undefined || config.sources !== undefined);
    streams.sort((a, b) => copiesOthers(a) - copiesOthers(b));
    return { streams, problems: this.#problems, warnings: this.#warnings, diskNeeded };
  }

  #checkServers(): void {
    const servers = Math.max(0, ...this.#inventories.map(({ servers }) => servers));
    const present = this.#inventories.filter(({ servers }) => servers > 0).length;
    if (present >= servers || this.#isOneOfSeveral) return;
    this.#reportLoss(
      `only ${present} of the ${servers} servers of the old cluster take part, so streams and recent messages may be missing`,
      `Start a cluster with one node on each old directory, or accept that with ${PARTIAL}`,
    );
  }

  #planStream(copies: readonly Copy[]): PlannedStream | undefined {
    const label = labelOf(copies[0]!);
    const leaveOut = `leave the stream out with ${skipOption(copies[0]!)}`;
    const replicas = copies.filter((copy): copy is Replica => copy.content !== undefined);
    for (const copy of copies.filter(({ content }) => content === undefined)) {
      const text = `${label} cannot be read: ${placeOf(copy)}: ${copy.failure}`;
      if (/\bkey\b/.test(copy.failure ?? "")) {
        this.#problems.push(`${text}. Set nats-server's "key" in the jetstream block, or ${leaveOut}`);
      } else if (replicas.length > 0 || this.#mayHaveOtherCopies) {
        this.#warnings.push(`${text}; another copy must serve`);
      } else this.#problems.push(`${text}. Restore the file, or ${leaveOut}`);
    }
    if (replicas.length === 0) return undefined;
    const best = bestReplica(replicas);
    const checked = checkLoad(best.content.config, []);
    if ("err_code" in checked) {
      this.#problems.push(`${label}: ${checked.description}. Change that on nats-server, or ${leaveOut}`);
      return undefined;
    }
    const { config } = checked;
    this.#checkReplicas(label, config, best, replicas);
    if (best.name === NATS_SESSION_STREAM && best.content.count > 0) {
      this.#warnings.push(
        `${label} has ${best.content.count} MQTT sessions, which this server's broker does not resume: their clients ` +
          `must subscribe again, and do not get the queued messages. It does take over "${NATS_RETAINED_STREAM}"`,
      );
    }
    const consumers = bestConsumers(replicas).filter((consumer) => this.#isUsable(label, best, consumer));
    return { ...best, label, config, consumers, isImported: this.#isImported(label, best, replicas) };
  }

  get #mayHaveOtherCopies(): boolean {
    return this.#isOneOfSeveral && this.#inventories.some(({ servers }) => servers > 1);
  }

  #checkReplicas(label: string, config: StreamConfig, best: Replica, replicas: readonly Replica[]): void {
    for (const { replica, text } of remainingCorruption(best, replicas)) {
      const corruption = `${label} is corrupt: ${placeOf(replica)}/${text}`;
      if (this.#mayHaveOtherCopies && config.num_replicas > 1) {
        this.#warnings.push(`${corruption}; another copy must serve`);
      } else this.#reportLoss(corruption, `Restore the file, or import the rest with ${PARTIAL}`);
    }
    for (const note of best.content.warnings) this.#warnings.push(`${label}: ${placeOf(best)}/${note}`);
    const other = divergentReplica(best, replicas);
    if (other !== undefined) {
      this.#problems.push(
        `${label} has different histories: ${placeOf(best)} has the higher sequence, ${
          placeOf(other)
        } the later message. ` +
          "Move the outdated folder away",
      );
    }
    if (replicas.length < config.num_replicas && !this.#isOneOfSeveral) {
      this.#warnings.push(
        `${label} has ${config.num_replicas} replicas, of which ${replicas.length} could be compared`,
      );
    }
  }

  #isUsable(label: string, { content }: Replica, consumer: StoredConsumer): boolean {
    const { direct, durable_name: durable = "" } = consumer.config;
    // A mirror creates its temporary consumer again.
    if (direct === true && durable === "") return false;
    const checked = checkLoad(content.config, [consumer]);
    if (!("err_code" in checked)) return true;
    const remedy = `Change that on nats-server, or leave the consumer out with ${PARTIAL}`;
    this.#reportLoss(`${label}: ${checked.description}`, remedy);
    return false;
  }

  /** An imported stream keeps its creation time, which tells it from another stream of that name. */
  #isImported(label: string, best: Replica, replicas: readonly Replica[]): boolean {
    const present = this.#existing.streams.find(({ account, name }) => account === best.account && name === best.name);
    if (present === undefined) return false;
    const isOurs = replicas.some(({ content }) => content.created === present.created);
    if (isOurs && present.last >= best.content.last) return true;
    const conflict = isOurs
      ? `was imported up to message ${present.last}, but nats-server has since stored more`
      : "exists here already";
    this.#problems.push(
      `${label} ${conflict}. Keep this server's stream with ${skipOption(best)}, or delete it after a start with ` +
        "-js_import off and start again with -js_import on",
    );
    return true;
  }

  /** The Go server keeps channels and streams apart. Here a subject belongs to one of them. */
  #checkSubjects(streams: readonly PlannedStream[]): void {
    const { account: streaming, channels } = this.#existing;
    for (const [account, own] of Map.groupBy(streams, ({ account }) => account)) {
      const taken = new SubjectMap<PlannedStream>();
      for (const stream of own) {
        const [other] = stream.config.subjects.flatMap((subject) => taken.findOverlapping(subject)?.value ?? []);
        if (other !== undefined) {
          this.#problems.push(
            `${stream.label} and ${other.label} have overlapping subjects, so one of them was deleted while a server ` +
              "was down. Leave that one out with -js_import_skip",
          );
        }
        for (const subject of stream.config.subjects) taken.set(subject, stream);
      }
      if (account !== streaming) continue;
      for (const [stream, names] of Map.groupBy(channels, (channel) => taken.findCovering(channel)?.value)) {
        if (stream !== undefined) this.#problems.push(channelConflict(stream, names));
      }
    }
  }

  #checkSpace(streams: readonly PlannedStream[], diskNeeded: number): void {
    const { storageLimit } = this.#existing;
    const bytes = streams.reduce((sum, { content }) => sum + content.bytes, 0);
    if (storageLimit >= 0 && bytes > storageLimit) {
      this.#problems.push(
        `the streams hold ${formatBytes(bytes)}, every node stores all of them, and max_file_store is ` +
          `${formatBytes(storageLimit)}. Raise it, or leave streams out with -js_import_skip`,
      );
    }
    // A stream that was being loaded still takes space, and is deleted first, so a resumed import is not checked.
    for (const { node, freeSpace = Infinity } of this.#existing.streams.length > 0 ? [] : this.#inventories) {
      if (freeSpace >= diskNeeded) continue;
      this.#problems.push(
        `the import needs ${formatBytes(diskNeeded)} of disk space, and ${formatBytes(freeSpace)} are free` +
          `${node === "" ? "" : ` on node ${node}`}. Free some, or put the store on another disk with -dir`,
      );
    }
  }

  /** Records something that only a partial import accepts. */
  #reportLoss(text: string, remedy: string): void {
    if (this.#isPartial) this.#warnings.push(`${text}; the import goes on without that`);
    else this.#problems.push(`${text}. ${remedy}`);
  }
}

const CHANNELS_NAMED = 5;

function channelConflict(stream: PlannedStream, channels: readonly string[]): string {
  const more = channels.length > CHANNELS_NAMED ? ` and ${channels.length - CHANNELS_NAMED} more` : "";
  const names = channels.slice(0, CHANNELS_NAMED).map((name) => JSON.stringify(name)).join(", ");
  return `${stream.label} takes the subject of the STAN channel${
    channels.length > 1 ? "s" : ""
  } ${names}${more}, and ` +
    "this server cannot keep a stream and a channel apart on one subject. To keep both, give the stream other subjects " +
    `on the old server ("nats stream edit"). To keep only the channel, add ${skipOption(stream)}. To keep only the ` +
    'stream, start with -js_import off, run "channel rm", and start again with -js_import on';
}

function labelOf({ account, name }: StreamCopy): string {
  return `stream ${JSON.stringify(name)}${account === GLOBAL_ACCOUNT ? "" : ` of account ${JSON.stringify(account)}`}`;
}

function skipOption({ account, name }: StreamCopy): string {
  return `-js_import_skip ${shellWord(account === GLOBAL_ACCOUNT ? name : `${account}/${name}`)}`;
}

function placeOf({ node, path }: Copy): string {
  return node === "" ? path : `node ${node}: ${path}`;
}
