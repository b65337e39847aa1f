/** Finds the messages that a loading stream must lose before it becomes visible. */
import type { MessageLog } from "../../../ports/store.ts";
import type { StreamConfig } from "../../../protocol/jetstream/mod.ts";
import type { Operation } from "../../../protocol/operations/operations.ts";
import { runsOf } from "../../../protocol/operations/sequence_runs.ts";
import type { Ages } from "../../../protocol/elapsed_time.ts";
import { firstYounger } from "../../replica/mod.ts";
import { endedTtls } from "../proposers/ended_ttls.ts";
import type { Sequence } from "../../../protocol/units.ts";
import type { StreamChannel } from "../../../streaming/mod.ts";
import { hasDormantTtls, NEVER } from "../../../streaming/mod.ts";
import { Feature, supports } from "../../../protocol/features.ts";

const REMOVED_AT_ONCE = 50_000;
/** A channel-backed stream erases each message in its store. */
const DELETED_AT_ONCE = 100;

/**
 * Yields the commits that remove all other messages. Each must be applied before the next is requested. A channel-backed
 * stream that would get more than `gapsMax` gaps needs an index first.
 */
export function* removals(
  loading: StreamChannel,
  isLive: (sequence: Sequence) => boolean,
  gapsMax: number,
): Generator<readonly Operation[] | "needs index"> {
  const { name: channel, incarnation, last } = loading;
  let first = last + 1;
  loading.stream.contents.visitSequences(0, (sequence) => {
    if (isLive(sequence)) first = sequence;
    return first > last;
  });
  if (first > 1) yield [{ kind: "expire", channel, incarnation, first, byOperator: true }];
  for (let next = first; next <= last;) {
    const dead: Sequence[] = [];
    loading.stream.contents.visitSequences(next, (sequence) => {
      if (!isLive(sequence)) dead.push(sequence);
      return dead.length < REMOVED_AT_ONCE;
    });
    if (loading.stream.index === undefined && dead.length > gapsMax) yield "needs index";
    if (loading.stream.index === undefined) {
      for (let i = 0; i < dead.length; i += DELETED_AT_ONCE) {
        yield dead.slice(i, i + DELETED_AT_ONCE).map((sequence) => ({
          kind: "delete message",
          channel,
          incarnation,
          sequence,
        }));
      }
    } else if (dead.length > 0) {
      yield [{ kind: "remove messages", channel, incarnation, removed: runsOf(dead), exhausted: [] }];
    }
    next = (dead.at(-1) ?? last) + 1;
  }
}

/**
 * Returns a test for the messages that have not expired at these ages; `undefined` if none is to be removed. An
 * expiry that leaves a marker is a publish, so it has to wait until the stream is visible.
 */
export async function unexpired(
  { stream: { index, contents, version } }: StreamChannel,
  config: StreamConfig,
  messages: MessageLog,
  ages: Ages,
): Promise<((sequence: Sequence) => boolean) | undefined> {
  if (config.sealed || (config.subject_delete_marker_ttl ?? 0) > 0 || contents.size === 0) return undefined;
  const firstYoung = config.max_age > 0 ? await firstYounger(messages, ages, BigInt(config.max_age)) : 0;
  const ending = hasDormantTtls({ config, version }) ? undefined : index?.ending;
  const due = new Set(ending && await endedTtls(ending, messages, ages, Infinity));
  if (firstYoung <= contents.first && due.size === 0) return undefined;
  // Only the TTL `never` exempts a message from `max_age`. In earlier releases any TTL does.
  const exemptFrom = supports({ version }, Feature.maxAgeOverTtl) ? NEVER : 0;
  return (sequence) => !due.has(sequence) && (sequence >= firstYoung || (ending?.get(sequence) ?? -1) >= exemptFrom);
}
