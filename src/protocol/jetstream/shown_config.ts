/** Stream and consumer configurations as replies show them, and as repeated create requests compare them. */
import { API_LEVEL } from "../jetstream_level.ts";
import { JETSTREAM_NATS_VERSION } from "../nats_version.ts";
import { type ConsumerConfig, requiredApiLevel, withoutInternalFields } from "./consumers/consumer_config.ts";
import { requiredLevel } from "./streams/publish_options.ts";
import { userMetadata } from "./streams/stream_additions.ts";
import { defaultDuplicateWindow, type StreamConfig } from "./streams/stream_config.ts";
import { withReach } from "./destinations.ts";

/** What a seal implies, whatever the other settings say. */
const SEALED = { max_age: 0, discard: "new", deny_delete: true, deny_purge: true, allow_rollup_hdrs: false };

/**
 * The configuration that is in effect. Unlike nats-server's, it has `subjects` and `duplicate_window` even if they are
 * empty, because programs written for earlier releases read them.
 */
export function shownStreamConfig(config: StreamConfig): object {
  const { republish } = config;
  return {
    ...config,
    ...(config.sealed && SEALED),
    allow_msg_ttl: config.allow_msg_ttl === true,
    republish: republish && { ...republish, src: republish.src || ">" },
    consumer_limits: config.consumer_limits ?? {},
    metadata: withServerMetadata(config.metadata, requiredLevel(config)),
  };
}

export function shownConsumerConfig(config: ConsumerConfig): object {
  return { ...withoutInternalFields(config), metadata: withServerMetadata(config.metadata, requiredApiLevel(config)) };
}

/** Whether a stored configuration `a` has the same effect as `b`, even if an earlier release stored it. */
export function isSameStream(a: StreamConfig, b: StreamConfig): boolean {
  const canonical = (config: StreamConfig) =>
    canonicalJson({
      ...shownStreamConfig(config),
      duplicate_window: config.duplicate_window || defaultDuplicateWindow(config.max_age),
      first_seq: config.first_seq ?? 1,
      mirror_direct: undefined,
      // The `nats` tool sets this unasked, and earlier releases did not store it.
      ...(a.allow_atomic === undefined && { allow_atomic: undefined, metadata: userMetadata(config.metadata) }),
    });
  return canonical(withReach(a, undefined)) === canonical(withReach(b, undefined));
}

/** As {@link isSameStream}. */
export function isSameConsumer(a: ConsumerConfig, b: ConsumerConfig): boolean {
  const canonical = (config: ConsumerConfig) => canonicalJson(shownConsumerConfig(withReach(config, undefined)));
  return canonical(a) === canonical(b);
}

function withServerMetadata(metadata: StreamConfig["metadata"], level: number): Record<string, string> {
  return {
    ...userMetadata(metadata),
    "_nats.level": String(API_LEVEL),
    "_nats.req.level": String(level),
    "_nats.ver": JETSTREAM_NATS_VERSION,
  };
}

/** JSON with sorted keys, in which every negative limit is -1. */
function canonicalJson(value: object): string {
  return JSON.stringify(value, (_key, each: unknown) => {
    if (typeof each === "number") return Math.max(-1, each);
    if (typeof each !== "object" || each === null || Array.isArray(each)) return each;
    return Object.fromEntries(Object.entries(each).sort(([a], [b]) => a < b ? -1 : 1));
  });
}
