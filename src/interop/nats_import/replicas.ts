/**
 * Chooses among the copies that the servers of a cluster have of one stream. nats-server's Raft logs are not read: a server
 * acknowledges a message only after it has stored it, so the copy with the highest sequence has every acknowledged message.
 */
import type { StoredConsumer } from "../nats_store/mod.ts";
import type { Nanos } from "../../protocol/units.ts";
import type { StreamCopy } from "./inventory.ts";

export interface Replica extends StreamCopy {
  readonly node: string;
  readonly content: NonNullable<StreamCopy["content"]>;
}

/** Before 2.12 each server recorded its own creation time. Times further apart belong to different consumers. */
const CREATION_SKEW: Nanos = 60_000_000_000n;
/** How far the clocks of two successive leaders may differ. */
const CLOCK_SKEW: Nanos = 1_000_000_000n;

/** Returns the most advanced copy. Of equally advanced ones an intact one wins, then the one with the most deletions. */
export function bestReplica(replicas: readonly Replica[]): Replica {
  return replicas.toSorted(({ content: a }, { content: b }) =>
    b.last - a.last || messageCorruptionOf(a).length - messageCorruptionOf(b).length || a.count - b.count
  )[0]!;
}

/** Returns a copy with a lower sequence but a later message than `best`: the stream was recreated while a server was down. */
export function divergentReplica(best: Replica, replicas: readonly Replica[]): Replica | undefined {
  const { last, lastTimestamp } = best.content;
  if (lastTimestamp === 0n) return undefined;
  return replicas.find(({ content }) =>
    content.last < last && content.count > 0 && content.lastTimestamp > lastTimestamp + CLOCK_SKEW
  );
}

/** A consumer may have fewer replicas than its stream, and its own leader, so each is chosen by itself. */
export function bestConsumers(replicas: readonly Replica[]): StoredConsumer[] {
  const copies = Map.groupBy(replicas.flatMap(({ content }) => content.consumers), ({ name }) => name);
  return [...copies.values()].map((all) => {
    const newest = all.reduce((latest, { created }) => created > latest ? created : latest, 0n);
    return all.filter(({ created }) => newest - created <= CREATION_SKEW).sort(byProgress)[0]!;
  });
}

function byProgress({ state: a }: StoredConsumer, { state: b }: StoredConsumer): number {
  if (a === undefined || b === undefined) return Number(a === undefined) - Number(b === undefined);
  return b.delivered.consumer - a.delivered.consumer || b.ackFloor.stream - a.ackFloor.stream ||
    a.pending.length - b.pending.length;
}

/** Returns the corruption that the import would carry over: that of the chosen messages, and of consumers without a good copy. */
export function remainingCorruption(best: Replica, replicas: readonly Replica[]): { replica: Replica; text: string }[] {
  const readable = new Set(replicas.flatMap(({ content }) => content.consumers.map(({ name }) => name)));
  return replicas.flatMap((replica) =>
    replica.content.corruption.filter((text) => {
      const consumer = consumerOf(text);
      return consumer === undefined ? replica === best : !readable.has(consumer);
    }).map((text) => ({ replica, text }))
  );
}

function messageCorruptionOf({ corruption }: Replica["content"]): string[] {
  return corruption.filter((text) => consumerOf(text) === undefined);
}

/** A report of corruption begins with the path of its file. */
function consumerOf(corruption: string): string | undefined {
  return /^obs\/([^/]+)\//.exec(corruption)?.[1];
}
