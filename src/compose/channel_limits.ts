/** The configured channel limits, for the state machine and for the monitoring pages. */
import type { Options } from "../config/mod.ts";
import { type ResolvedLimits, resolveLimits, UNLIMITED } from "../protocol/limits.ts";
import type { LimitsPage } from "../server/mod.ts";
import { configuredLimits } from "./wiring/store_limits.ts";

/** Returns the limits with inheritance resolved. */
export function machineLimits({ streaming: { limits } }: Options): ResolvedLimits {
  return resolveLimits(configuredLimits(limits));
}

/** Returns the limits for `storez`, sorted by name. A standby, whose store is not open, shows them unresolved. */
export function limitsPage(options: Options, inherited: boolean): LimitsPage {
  const { limits } = options.streaming;
  const names = new Set(limits.channels.map(({ name }) => name));
  const written = [...configuredLimits(limits).channels].map(([pattern, own]) => ({ ...UNLIMITED, ...own, pattern }));
  const resolved = inherited ? machineLimits(options).channels.filter(({ pattern }) => names.has(pattern)) : written;
  resolved.sort((a, b) => a.pattern < b.pattern ? -1 : 1);
  const page = {
    max_channels: limits.maxChannels,
    max_msgs: limits.maxMessages,
    max_bytes: limits.maxBytes,
    max_age: Number(limits.maxAge),
    max_subscriptions: limits.maxSubscriptions,
    max_inactivity: Number(limits.maxInactivity),
  };
  if (resolved.length === 0) return page;
  return {
    ...page,
    channels: Object.fromEntries(resolved.map((each) => [each.pattern, {
      max_msgs: each.maxMessages,
      max_bytes: each.maxBytes,
      max_age: Number(each.maxAge),
      max_subscriptions: each.maxSubscriptions,
      max_inactivity: Number(each.maxInactivity),
    }])),
  };
}
