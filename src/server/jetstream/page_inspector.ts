/** Read-only access to the JetStream state that the status page cannot derive from the state machine. */
import type { AccountLimits } from "../../protocol/jetstream/account_limits.ts";
import type { Channel, Consumer, StorageBytes, StreamChannel } from "../../streaming/mod.ts";
import type { Usage } from "./limits/account_quota.ts";
import type { ConsumerDependencies } from "./api/consumer_commits.ts";
import { contentsOf } from "./read/contents.ts";
import { sharedGroups } from "./api/shared_groups.ts";
import type { Nanos } from "../../protocol/units.ts";

/** Replication state of a mirror or source, as in `STREAM.INFO`. */
export interface SourceState {
  readonly name: string;
  readonly lag: number;
  /** Nanoseconds since the last contact; -1 before the first. */
  readonly active: number;
  readonly error?: { readonly description: string };
}

export interface StreamInspector {
  /** The counters that `STREAM.INFO` reports. */
  contents(channel: StreamChannel): { first: number; count: number; bytes: number; subjects: number };
  /** The mirror or the sources. Only the leader knows their lag. */
  sources(channel: Channel): readonly SourceState[];
  askOrigins(channel: Channel): void;
  /** Includes STAN durables, which JetStream clients see as consumers. */
  hasConsumer(stream: string, name: string): boolean;
  hasStream(name: string): boolean;
  /** Waiting pull requests; `undefined` on followers. */
  waitingPulls(consumer: Consumer): number | undefined;
  /** Whether a push consumer's deliver subject has a subscriber; `false` on followers. */
  hasSubscriber(consumer: Consumer): boolean;
  /** The wall time of the last ack that this leader has received. */
  ackedAt(consumer: Consumer): Nanos | undefined;
}

export interface AccountUsage extends Usage {
  readonly name: string;
  /** `undefined` if the account has lost JetStream. */
  readonly limits: AccountLimits | undefined;
}

/** The inspector of all accounts. Names are looked up in the given account. */
export interface ServerInspector extends Omit<StreamInspector, "hasStream" | "hasConsumer"> {
  readonly storeLimits: Readonly<StorageBytes> | undefined;
  /** The accounts that have streams. */
  accounts(): readonly AccountUsage[];
  hasStream(account: string, name: string): boolean;
  hasConsumer(account: string, stream: string, name: string): boolean;
}

export function streamInspector(
  { machine, recorder, mirrors, outbound, useOf }: ConsumerDependencies,
): StreamInspector {
  return {
    contents(channel) {
      // A page may be rendered while the stream is being deleted.
      const log = recorder.channels.get(channel.name)?.messages;
      return log === undefined ? { first: 0, count: 0, bytes: 0, subjects: 0 } : contentsOf(channel, log);
    },
    sources(channel) {
      const shown = mirrors.shown(channel.name, { withDoubts: true });
      const { mirror, sources = [] } = shown as { mirror?: SourceState; sources?: SourceState[] };
      return mirror === undefined ? sources : [mirror];
    },
    askOrigins: (channel) => mirrors.askOrigins(channel.name),
    hasConsumer(stream, name) {
      const channel = machine.state.streams.get(stream);
      return channel !== undefined && (channel.consumers.has(name) || sharedGroups(channel).has(name));
    },
    hasStream: (name) => machine.state.streams.has(name),
    waitingPulls: (consumer) => outbound.leading ? useOf(consumer).waiting : undefined,
    ackedAt: (consumer) => outbound.leading ? useOf(consumer).ackedAt : undefined,
    hasSubscriber: (consumer) => outbound.leading && useOf(consumer).isBound === true,
  };
}
