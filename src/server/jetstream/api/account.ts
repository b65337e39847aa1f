/** The account info request of the JetStream API: the account's usage and limits. */
import { ALL_TIERS, type TierLimits, tierName, UNLIMITED_TIER } from "../../../protocol/jetstream/account_limits.ts";
import { API_LEVEL } from "../../../protocol/jetstream_level.ts";
import { limitsOf, usageOf } from "../limits/account_quota.ts";
import type { Api, ApiOperations } from "./api.ts";
import type { StreamDependencies } from "./streams.ts";

/** What nats-server shows for a tier that the account lacks, and beside the tiers of an account that has some. */
const NO_LIMITS: TierLimits = {
  ...UNLIMITED_TIER,
  ...{ max_memory: 0, max_storage: 0, max_streams: 0, max_consumers: 0, max_ack_pending: 0 },
  ...{ memory_max_stream_bytes: 0, storage_max_stream_bytes: 0 },
};

/** `api` returns the request counters. */
export function accountOperations(deps: StreamDependencies, api: () => Pick<Api, "total" | "errors">): ApiOperations {
  return {
    INFO: {
      replyType: "account_info_response",
      isRepeatable: true,
      handle: () => {
        const { machine, domain } = deps;
        const limits = limitsOf(deps);
        const { total, errors } = api();
        return {
          ...usageOf(machine.state.streams.values()),
          limits: limits.get(ALL_TIERS) ?? NO_LIMITS,
          ...(domain === "" ? {} : { domain }),
          api: { level: API_LEVEL, total, errors },
          ...(limits.has(ALL_TIERS) ? {} : { tiers: tiersOf(deps) }),
        };
      },
    },
  };
}

/** Returns the tiers that have limits or streams. */
function tiersOf(deps: StreamDependencies): object {
  const limits = limitsOf(deps);
  const channels = deps.machine.state.streams.values();
  const byTier = Map.groupBy(channels, ({ stream }) => tierName(limits, stream.config.num_replicas));
  return Object.fromEntries(
    [...new Set([...limits.keys(), ...byTier.keys()])].sort()
      .map((tier) => [tier, { ...usageOf(byTier.get(tier) ?? []), limits: limits.get(tier) ?? NO_LIMITS }]),
  );
}
