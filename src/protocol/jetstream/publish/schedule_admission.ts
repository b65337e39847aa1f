/** What the leader checks before it proposes a stream with schedules, a schedule, or the cancellation of one. */
import { type ApiError, ApiErrors, invalidStream } from "../api_error.ts";
import type { JsonFields } from "../json_fields.ts";
import { readTtl } from "./message_ttl.ts";
import { isLiteralSubject } from "../names.ts";
import { readPublishConditions } from "./publish_headers.ts";
import { PURGE, readScheduleHeaders, type ScheduleHeaders } from "./schedule_headers.ts";
import { firstDueTime, parseSchedulePattern } from "./schedule_pattern.ts";
import { type StreamConfig, takesIn } from "../streams/stream_config.ts";
import { findTimeZone } from "./time_zones.ts";

const error = (code: number, description: string): ApiError => ({ code: 400, err_code: code, description });

export const ScheduleErrors = {
  mirror: error(10186, "stream mirrors can not also schedule messages"),
  sources: error(10187, "stream source can not also schedule messages"),
  pattern: error(10189, "message schedules pattern is invalid"),
  target: error(10190, "message schedules target is invalid"),
  ttl: error(10191, "message schedules invalid per-message TTL"),
  rollup: error(10192, "message schedules invalid rollup"),
  source: error(10203, "message schedules source is invalid"),
  scheduler: error(10212, "message schedules invalid scheduler"),
  timeZone: error(10223, "message schedules time zone is invalid"),
} as const;

const decoder = new TextDecoder();

/** A schedule replaces the earlier one of its subject by a rollup, so schedules enable rollups. Throws WrongField. */
export function readScheduleOption(fields: JsonFields) {
  if (!fields.flag("allow_msg_schedules")) return {};
  const implied = fields.flag("allow_rollup_hdrs") ? {} : { allow_rollup_hdrs: true, deny_purge: false };
  return { ...implied, allow_msg_schedules: true as const };
}

/** Returns why a stream with this configuration cannot have schedules. */
export function refusalOfScheduleOption(config: StreamConfig): ApiError | undefined {
  if (config.allow_msg_schedules !== true) return undefined;
  if (config.discard === "new" && !config.sealed) return invalidStream("message scheduling cannot use discard new");
  if (config.mirror !== undefined) return ScheduleErrors.mirror;
  return config.sources === undefined ? undefined : ScheduleErrors.sources;
}

/**
 * Checks the header block of a message. `subjectOf` returns the subject under which it would be stored. Returns the reason
 * to refuse the message, if there is one.
 */
export function refusalOfSchedule(
  config: StreamConfig,
  block: Uint8Array,
  subjectOf: () => Uint8Array,
): ApiError | undefined {
  const headers = readScheduleHeaders(block);
  if (headers === undefined) return undefined;
  const subject = decoder.decode(subjectOf());
  const { rollup, ttl } = readPublishConditions(block, 0, block.length) ?? {};
  // Staging checks this too, but nats-server reports it before the problems of a schedule.
  if (ttl !== undefined && config.allow_msg_ttl !== true) return ApiErrors.ttlDisabled;
  return refusalOfDefinition(config, subject, headers) ??
    (headers.pattern && (rollup ?? "sub").toLowerCase() !== "sub" ? ScheduleErrors.rollup : undefined) ??
    refusalOfCancellation(config, subject, headers);
}

function refusalOfDefinition(
  config: StreamConfig,
  subject: string,
  { pattern: text = "", timeZone, target = "", source = "", ttl = "", rollup = "" }: ScheduleHeaders,
): ApiError | undefined {
  const isZoneInvalid = timeZone !== undefined && findTimeZone(timeZone) === undefined;
  if (text === "" && !isZoneInvalid) return undefined;
  if (config.allow_msg_schedules !== true) return ApiErrors.schedulesDisabled;
  if (isZoneInvalid) return ScheduleErrors.timeZone;
  const pattern = parseSchedulePattern(text, timeZone);
  if (pattern === undefined || firstDueTime(pattern, 0) === undefined) return ScheduleErrors.pattern;
  if (ttl !== "" && readTtl(/^never$/i.test(ttl) ? "never" : ttl) === undefined) return ScheduleErrors.ttl;
  if (rollup !== "" && rollup !== "sub") return ScheduleErrors.rollup;
  if (ttl !== "" && config.allow_msg_ttl !== true) return ApiErrors.ttlDisabled;
  if (!isLiteralSubject(target) || target === subject) return ScheduleErrors.target;
  if (source !== "" && (!isLiteralSubject(source) || source === subject || source === target)) {
    return ScheduleErrors.source;
  }
  if (!takesIn(config, target)) return ScheduleErrors.target;
  return source === "" || takesIn(config, source) ? undefined : ScheduleErrors.source;
}

/** Only the server may advance a schedule. A client may cancel one, with a message on another subject. */
function refusalOfCancellation(config: StreamConfig, subject: string, headers: ScheduleHeaders): ApiError | undefined {
  const { next = "" } = headers;
  const scheduler = decoder.decode(headers.scheduler);
  if (next === "" && scheduler === "") return undefined;
  if (next !== PURGE || !isLiteralSubject(scheduler) || scheduler === subject) return ScheduleErrors.scheduler;
  return config.allow_msg_schedules === true ? undefined : ApiErrors.schedulesDisabled;
}
