/** The optional parts of a stream's configuration: metadata, subject transform, republish, TTLs and consumer limits. */
import { BadTransform, SubjectTransform } from "../../subjects/subject_transform.ts";
import { type ApiError, invalidStream, invalidTransform, type TransformOwner } from "../api_error.ts";
import { JsonFields, WrongField } from "../json_fields.ts";
import { isSubject, METADATA_MAX } from "../names.ts";

export interface SubjectRule {
  /** Empty means all subjects. */
  readonly src: string;
  readonly dest: string;
}

export type RepublishRule = SubjectRule & { readonly headers_only?: true };

export interface StreamAdditions {
  readonly metadata?: Readonly<Record<string, string>>;
  /** As requested. `stream_compression.ts` says when it is in effect. */
  readonly compression: "none" | "s2";
  readonly first_seq?: number;
  /** Changes a message's subject before the message is stored. */
  readonly subject_transform?: SubjectRule;
  /** Publishes each stored message to core NATS subscribers. */
  readonly republish?: RepublishRule;
  readonly allow_msg_ttl?: true;
  /** The TTL of the marker that replaces a subject's last message when it expires. Absent: no marker is written. */
  readonly subject_delete_marker_ttl?: number;
  /** The defaults and maxima for the stream's consumers. */
  readonly consumer_limits?: { readonly max_ack_pending?: number; readonly inactive_threshold?: number };
  /** Only the cluster name is checked: every node holds every stream. */
  readonly placement?: { readonly cluster?: string; readonly tags?: readonly string[] };
}

/** The server sets these keys in every reply, and clients send them back with updates. */
const SERVER_METADATA: readonly string[] = ["_nats.ver", "_nats.level", "_nats.req.level"];

/** Throws WrongField. */
export function readAdditions(fields: JsonFields): StreamAdditions {
  const metadata = readMetadata(fields);
  const first = fields.sequence("first_seq") ?? 0;
  const transform = readRule(fields.value("subject_transform"));
  const republish = readRule(fields.value("republish"));
  const limits = new JsonFields(fields.value("consumer_limits") ?? {});
  const pending = limits.whole("max_ack_pending") ?? 0;
  const threshold = limits.whole("inactive_threshold") ?? 0;
  const consumerLimits = {
    ...(pending > 0 ? { max_ack_pending: pending } : {}),
    ...(threshold > 0 ? { inactive_threshold: threshold } : {}),
  };
  return {
    ...(metadata === undefined ? {} : { metadata }),
    ...readTtlOptions(fields),
    compression: fields.choice("compression", ["none", "s2"]),
    ...(first > 0 ? { first_seq: first } : {}),
    ...(transform === undefined ? {} : { subject_transform: { src: transform.src, dest: transform.dest } }),
    ...(republish === undefined ? {} : { republish }),
    ...readPlacement(fields),
    ...(Object.keys(consumerLimits).length === 0 ? {} : { consumer_limits: consumerLimits }),
  };
}

/** A delete marker is a rollup with a TTL, so markers enable both. */
function readTtlOptions(fields: JsonFields) {
  const allowsTtl = fields.flag("allow_msg_ttl");
  const markerTtl = fields.whole("subject_delete_marker_ttl") ?? 0;
  if (markerTtl === 0) return allowsTtl ? { allow_msg_ttl: true as const } : {};
  const implied = { allow_msg_ttl: true as const, allow_rollup_hdrs: true, deny_purge: false };
  return { ...implied, subject_delete_marker_ttl: markerTtl };
}

function readPlacement(fields: JsonFields): Pick<StreamAdditions, "placement"> {
  const placement = new JsonFields(fields.value("placement") ?? {});
  const cluster = placement.text("cluster") ?? "";
  const tags = placement.texts("tags") ?? [];
  if (cluster === "" && tags.length === 0) return {};
  return { placement: { ...(cluster === "" ? {} : { cluster }), ...(tags.length === 0 ? {} : { tags }) } };
}

/** Returns the user's metadata of a stream or a consumer, if there is any. Throws WrongField. */
export function readMetadata(fields: JsonFields): Record<string, string> | undefined {
  const metadata = fields.value("metadata") ?? {};
  if (typeof metadata !== "object") throw new WrongField("metadata");
  const values = Object.values(metadata);
  if (values.some((each) => each !== null && typeof each !== "string")) throw new WrongField("metadata");
  if (!Array.isArray(metadata) && !values.includes(null)) return userMetadata(metadata as Record<string, string>);
  return userMetadata(Object.fromEntries(Object.entries(metadata).map(([key, value]) => [key, value ?? ""])));
}

/** Removes the keys that the server sets. */
export function userMetadata(metadata: Readonly<Record<string, string>> = {}): Record<string, string> | undefined {
  // Copying thousands of keys is slow, and stored metadata has none to remove.
  const own = SERVER_METADATA.some((key) => Object.hasOwn(metadata, key))
    ? Object.fromEntries(Object.entries(metadata).filter(([key]) => !SERVER_METADATA.includes(key)))
    : metadata;
  return Object.keys(own).length === 0 ? undefined : own;
}

export function isMetadataTooLarge(metadata: Readonly<Record<string, string>> = {}): boolean {
  const text = Object.keys(metadata).reduce((text, key) => text + key + metadata[key], "");
  return new TextEncoder().encode(text).length > METADATA_MAX;
}

/** Returns `undefined` for an absent or empty rule. Throws WrongField. */
export function readRule(given: unknown): RepublishRule | undefined {
  if (given === undefined || given === null) return undefined;
  const rule = new JsonFields(given);
  const [src, dest] = [rule.text("src") ?? "", rule.text("dest") ?? ""];
  if (src === "" && dest === "") return undefined;
  return { src, dest, ...(rule.flag("headers_only") ? { headers_only: true } : {}) };
}

/** Throws BadTransform. */
function transformOf({ src, dest }: SubjectRule): SubjectTransform {
  return new SubjectTransform(src || ">", dest, "stream");
}

/** Validates a subject transform. A rule without a destination is valid: it leaves subjects unchanged. */
export function refusalOfRule(owner: TransformOwner | string, rule: SubjectRule | undefined): ApiError | undefined {
  if (rule === undefined) return undefined;
  const { src, dest } = rule;
  const refuse = (part: "source" | "destination", reason: string): ApiError =>
    owner === "stream" || owner === "mirror" || owner === "source"
      ? invalidTransform(owner, part, reason)
      : invalidStream(
        `stream configuration for ${owner} with transform from '${src}' to '${dest}' not valid: ${reason}`,
      );
  if (src !== "" && !isSubject(src)) return refuse("source", `invalid subject ${src}`);
  if (dest === "") return undefined;
  // Spaces are allowed only inside a function's braces.
  const plain = dest.split(".").map((token) => /^\{\{.*\}\}$/.test(token) ? token.replaceAll(" ", "") : token).join(
    ".",
  );
  if (!isSubject(plain)) return refuse("destination", "invalid mapping destination: invalid transform");
  try {
    transformOf(rule).checkPlaceholders();
    return undefined;
  } catch (error) {
    if (!(error instanceof BadTransform)) throw error;
    return refuse("destination", error.message);
  }
}
