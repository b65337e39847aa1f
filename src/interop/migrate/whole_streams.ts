/**
 * Copies a stream as it is, with its configuration and consumers: the source's backup goes straight into the target's restore.
 * The target gets the whole stream or none of it, and a stream that it already has is never changed.
 */
import { type Clock, sleep } from "../../ports/clock.ts";
import { parseApiTime } from "../../protocol/jetstream/mod.ts";
import type { Millis, Nanos } from "../../protocol/units.ts";
import { replyOf } from "./api_replies.ts";
import { CopyFailed } from "./copy_failed.ts";
import type { StreamConfig, StreamInfo } from "./library.ts";
import { SnapshotReader } from "./snapshot_reader.ts";
import type { Target } from "./target.ts";

export interface WholeCopyDependencies {
  /** The JetStream of the streaming servers. */
  readonly source: Target;
  readonly target: Target;
  readonly clock: Clock;
  /** Replaces each stream's own number of replicas. */
  readonly replicas: number | undefined;
  readonly tell: (text: string) => void;
}

export interface WholeCopies {
  readonly messages: number;
  /** The streams of which the target lacks something. */
  readonly failed: readonly string[];
}

const ATTEMPTS = 4;
/** nats-server blocks the name of an interrupted restore for 5 seconds. */
const RETRY_INTERVAL: Millis = 2_500;
const EXPIRY_DELAY_MAX: Nanos = 1_000_000_000n;
/** Settings that describe the servers rather than the stream. */
const OF_SERVERS = ["placement", "compression", "num_replicas", "mirror_direct"];

export async function copyWhole(names: readonly string[], deps: WholeCopyDependencies): Promise<WholeCopies> {
  const failed: string[] = [];
  let messages = 0;
  // A mirror that is copied after its origin would be ahead of it.
  const copiesOthers = new Set<string>();
  for (const name of names) {
    const config = await deps.source.info(name).then((info) => info?.config, () => undefined);
    if ((config?.mirror ?? config?.sources) !== undefined) copiesOthers.add(name);
  }
  for (const name of new Set([...copiesOthers, ...names])) {
    try {
      messages += await copyWithRetries(name, deps);
    } catch (error) {
      if (!(error instanceof CopyFailed)) throw error;
      failed.push(name);
      deps.tell(`stream ${JSON.stringify(name)} is not copied: ${error.message}`);
    }
  }
  return { messages, failed };
}

async function copyWithRetries(name: string, deps: WholeCopyDependencies): Promise<number> {
  for (let attempt = 1;; attempt++) {
    try {
      return await copyOne(name, deps);
    } catch (error) {
      if (!(error instanceof CopyFailed) || error.code === "impossible" || attempt === ATTEMPTS) throw error;
      await sleep(deps.clock, RETRY_INTERVAL);
    }
  }
}

/** Returns the number of messages that were copied. */
async function copyOne(name: string, deps: WholeCopyDependencies): Promise<number> {
  const { source, target, tell } = deps;
  const ours = await source.info(name);
  if (ours === undefined) throw new CopyFailed("impossible", "the streaming servers' JetStream does not have it");
  const present = await target.info(name);
  if (present !== undefined) {
    const problem = lostSettings(ours.config, present.config) ?? await lackOf(ours, present, deps);
    if (problem === undefined) return 0;
    throw new CopyFailed("impossible", `the target has a stream of that name, but ${problem}: remove it there first`);
  }
  await target.checkRightTo(`$JS.SNAPSHOT.RESTORE.${name}.right`);
  const snapshot = await SnapshotReader.open(source, name, deps.clock, target.maxPayload);
  try {
    const { config, state } = snapshot;
    // nats-server restores a memory stream without its messages.
    const wanted = { ...config, storage: "file", num_replicas: deps.replicas ?? config.num_replicas };
    const restoration = await target.restore({ ...wanted, placement: undefined }, state);
    for (let chunk = await snapshot.next(); chunk !== undefined; chunk = await snapshot.next()) {
      await restoration.send(chunk);
    }
    const restored = await restoration.end();
    const [now, theirs] = [await source.info(name) ?? ours, await target.info(name)];
    const problem = lostSettings(config, theirs?.config ?? config) ?? lostMessages(snapshot, now, restored);
    if (problem !== undefined) throw new CopyFailed("impossible", `the target has restored it, but ${problem}`);
    if (config.storage === "memory") tell(`stream ${JSON.stringify(name)} has file storage on the target`);
    if (hasDroppedExempt(now, restored, deps.clock.wall())) {
      tell(
        `stream ${JSON.stringify(name)} lacks its old messages with the TTL never: the target applies max_age to them`,
      );
    }
    return restored.messages;
  } finally {
    snapshot.close();
  }
}

/** An old nats-server ignores the settings that it does not know. */
function lostSettings(ours: StreamConfig, theirs: StreamConfig): string | undefined {
  const isSet = (value: unknown): boolean =>
    typeof value === "object" && value !== null
      ? Object.entries(value).some(([key, each]) => !key.startsWith("_nats.") && isSet(each))
      : Boolean(value);
  const lost = Object.entries(ours)
    .filter(([key, value]) => isSet(value) && !OF_SERVERS.includes(key) && !Object.hasOwn(theirs, key));
  return lost.length === 0 ? undefined : `it lacks the settings ${lost.map(([key]) => key).join(", ")}`;
}

/** Messages that the source has removed during the copy are not missed, nor are those that can expire or were acknowledged. */
function lostMessages(
  { config, state: before }: Pick<StreamInfo, "config" | "state">,
  { state: now }: StreamInfo,
  restored: StreamInfo["state"],
): string | undefined {
  if (restored.last_seq < before.last_seq) return `it ends with message ${restored.last_seq}, not ${before.last_seq}`;
  const expected = now.messages - (now.last_seq - before.last_seq);
  const expires = config.max_age > 0 || config.allow_msg_ttl;
  return expires || restored.messages >= expected ? undefined : `it has ${restored.messages} of ${expected} messages`;
}

/** nats-server ignores the TTL `never` when it restores a stream. Only such a message stays here well beyond `max_age`. */
function hasDroppedExempt({ config, state }: StreamInfo, restored: StreamInfo["state"], now: Nanos): boolean {
  if (config.max_age === 0 || !config.allow_msg_ttl || state.messages === 0) return false;
  const age = now - (parseApiTime(state.first_ts) ?? now);
  return restored.first_seq > state.first_seq && age > BigInt(config.max_age) + EXPIRY_DELAY_MAX;
}

/** Says what an earlier copy lacks. Applications may have used it since, so it may be ahead. */
async function lackOf(
  { config: { name }, created, state }: StreamInfo,
  present: StreamInfo,
  { source, target }: WholeCopyDependencies,
): Promise<string | undefined> {
  const { last_seq: last, last_ts: lastTime } = present.state;
  if (last < state.last_seq) return `it lacks the messages after ${last}`;
  const isSameTime = (a: string, b: string) => parseApiTime(a) === parseApiTime(b);
  const time = last === state.last_seq && isSameTime(lastTime, state.last_ts)
    ? lastTime
    : await target.timeOf(name, state.last_seq);
  if (!(time === undefined ? isSameTime(present.created, created) : isSameTime(time, state.last_ts))) {
    return "it is not a copy of this one";
  }
  const durablesOf = async ({ manager }: Target) =>
    (await replyOf(() => Array.fromAsync(manager.consumers.list(name)))).flatMap(({ config }) =>
      config.durable_name ?? []
    );
  const theirs = new Set(await durablesOf(target));
  const missing = (await durablesOf(source)).filter((each) => !theirs.has(each));
  return missing.length === 0 ? undefined : `it lacks the consumers ${missing.join(", ")}`;
}
