/** The stream options that change how messages are published: counters, batches and the persist mode. */
import { type ApiError, invalidStream } from "../api_error.ts";
import { type JsonFields, WrongField } from "../json_fields.ts";
import { PublishErrors } from "../publish/publish_errors.ts";
import type { StreamConfig } from "./stream_config.ts";

export interface PublishOptions {
  /** Every subject is a counter, and every message an increment. */
  readonly allow_msg_counter?: true;
  readonly allow_atomic?: true;
  /** Fast batches. */
  readonly allow_batched?: true;
  /** Permits an ack before the fsync. This server never uses that permission. */
  readonly persist_mode?: "async";
}

/** Throws WrongField. */
export function readPublishOptions(fields: JsonFields): PublishOptions {
  const mode = fields.text("persist_mode") || "default";
  if (mode !== "default" && mode !== "async") throw new WrongField("persist_mode");
  return {
    ...(fields.flag("allow_msg_counter") ? { allow_msg_counter: true } : {}),
    ...(fields.flag("allow_atomic") ? { allow_atomic: true } : {}),
    ...(fields.flag("allow_batched") ? { allow_batched: true } : {}),
    ...(mode === "async" ? { persist_mode: mode } : {}),
  };
}

/** Returns why the options contradict the rest of the configuration. */
export function refusalOfPublishOptions(config: StreamConfig): ApiError | undefined {
  return refusalOfCounter(config) ?? refusalOfPersistMode(config) ?? refusalOfMirror(config);
}

function refusalOfCounter(config: StreamConfig): ApiError | undefined {
  if (config.allow_msg_counter !== true) return undefined;
  if (config.discard === "new" && !config.sealed) return invalidStream("counter stream cannot use discard new");
  if (config.allow_msg_ttl === true) return invalidStream("counter stream cannot use message TTLs");
  if (config.allow_msg_schedules === true) return invalidStream("counter stream cannot use message schedules");
  return config.retention === "limits" ? undefined : invalidStream("counter stream can only use limits retention");
}

function refusalOfPersistMode(config: StreamConfig): ApiError | undefined {
  if (config.persist_mode === undefined) return undefined;
  const refuse = (reason: string) => invalidStream(`async persist mode is ${reason}`);
  if (config.storage !== "file") return refuse("only supported on file storage");
  if (config.num_replicas > 1) return refuse("not supported on replicated streams");
  return config.allow_atomic === true ? refuse("not supported with atomic batch publish") : undefined;
}

function refusalOfMirror(config: StreamConfig): ApiError | undefined {
  if (config.mirror === undefined) return undefined;
  if (config.allow_msg_counter === true) return PublishErrors.mirrorWithCounters;
  if (config.allow_atomic === true) return PublishErrors.mirrorWithAtomic;
  return config.allow_batched === true ? PublishErrors.mirrorWithFast : undefined;
}

/** Returns the reason to refuse an update of an option that is fixed at creation. */
export function refusalToChangeOptions(present: PublishOptions, wanted: PublishOptions): ApiError | undefined {
  const refuse = (what: string) => invalidStream(`stream configuration update can not change ${what}`);
  if (present.allow_msg_counter !== wanted.allow_msg_counter) return refuse("message counter setting");
  return present.persist_mode === wanted.persist_mode ? undefined : refuse("persist mode");
}

/** Names an option that every node of a cluster must know before a stream can have it. */
export function extendedPublishOption(config: StreamConfig): string | undefined {
  const names = ["allow_msg_counter", "allow_atomic", "allow_batched", "persist_mode", "allow_msg_schedules"] as const;
  const name = names.find((each) => config[each] !== undefined);
  if (name !== undefined) return `the stream option "${name}"`;
  const origins = [config.mirror ?? [], config.sources ?? []].flat();
  return origins.some(({ consumer }) => consumer !== undefined) ? 'the option "consumer" of an origin' : undefined;
}

/** The API level that a server needs to host the stream. */
export function requiredLevel(config: StreamConfig): number {
  if (config.allow_batched === true) return 4;
  const needsLevel2 = config.allow_msg_counter ?? config.allow_atomic ?? config.persist_mode ??
    config.allow_msg_schedules;
  if (needsLevel2 !== undefined) return 2;
  return config.allow_msg_ttl === true ? 1 : 0;
}
