/** The limits that a store is opened with. {@link ../protocol/limits.ts} resolves their inheritance. */
import { type ChannelLimits, StoreFailed } from "../ports/store.ts";
import {
  DEFAULT_LIMITS,
  limitsLookup,
  refusalOfLimits,
  resolveLimits as resolve,
  UNLIMITED,
} from "../protocol/limits.ts";

/** Limits of a channel or pattern as configured: 0 or missing inherits, negative is unlimited. */
export type ConfiguredLimits = Partial<ChannelLimits>;

/** Limits as configured. In `global` 0 means unlimited and negative is refused. */
export interface StoreLimits {
  /** 0: unlimited. */
  readonly maxChannels: number;
  readonly global: ChannelLimits;
  /** By channel name or pattern (`a.*`, `a.>`). */
  readonly channels?: ReadonlyMap<string, ConfiguredLimits>;
  /** Returns the limits of a recovered channel, whose metadata records may override the configured ones. */
  readonly recorded?: (limits: ChannelLimits, metadata: ReadonlyMap<string, string>) => ChannelLimits;
}

/** The limits of a server without configuration. */
export const defaultLimits: StoreLimits = {
  maxChannels: DEFAULT_LIMITS.maxChannels,
  global: DEFAULT_LIMITS.channels[0]!,
};

/** The limits of a cluster node's store: none at first, because each channel's limits are committed through Raft. */
export const committedLimits: StoreLimits = { maxChannels: 0, global: UNLIMITED };

/** Checked limits with inheritance resolved. */
export interface ResolvedLimits {
  readonly maxChannels: number;
  readonly global: ChannelLimits;
  /** Returns a channel's limits. `metadata` has its recovered metadata records. */
  of(channel: string, metadata?: ReadonlyMap<string, string>): ChannelLimits;
}

/** Resolves `limits`. Throws StoreFailed `refused` with the Go server's text. */
export function resolveLimits(limits: StoreLimits = defaultLimits): ResolvedLimits {
  checkLimits(limits);
  const { maxChannels, global, recorded } = limits;
  const lookup = limitsLookup(resolve(configured(limits)));
  return {
    maxChannels,
    global,
    of(channel, metadata) {
      const own = lookup(channel);
      return metadata === undefined || recorded === undefined ? own : recorded(own, metadata);
    },
  };
}

/** Throws StoreFailed `refused` if `limits` are invalid. */
export function checkLimits(limits: StoreLimits): void {
  const refusal = refusalOfLimits(configured(limits));
  if (refusal !== undefined) throw new StoreFailed("refused", refusal);
}

function configured({ maxChannels, global, channels = new Map() }: StoreLimits) {
  return { ...global, maxChannels, channels };
}
