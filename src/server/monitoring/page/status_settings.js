/** The settings that the editors offer, and what a change of them means. These functions use no browser API. */

import { BYTES, COUNT, DURATION, LIST, TEXT } from "./status_syntax.js";

const unlimited = { placeholder: "unlimited" };
const DESCRIPTION = ["Description", "description", "description", TEXT];

/** Each setting: label, field of the API, flag of `nats`, type, and properties. A choice is fixed at creation. */
export const STREAM = [
  ["Subjects", "subjects", "subjects", LIST, { placeholder: "orders.> refunds.*" }],
  ["Retention", "retention", "retention", TEXT, { options: ["limits", "workqueue", "interest"] }],
  ["Max age", "max_age", "max-age", DURATION, { placeholder: "unlimited, or such as 7d" }],
  ["Max messages", "max_msgs", "max-msgs", COUNT, unlimited],
  ["Max size", "max_bytes", "max-bytes", BYTES, { placeholder: "unlimited, or such as 1GB" }],
  ["Max messages per subject", "max_msgs_per_subject", "max-msgs-per-subject", COUNT, unlimited],
  DESCRIPTION,
];
export const BUCKET = [
  ["History", "max_msgs_per_subject", "history", COUNT, { type: "number", min: 1, max: 64, required: true }],
  ["TTL", "max_age", "ttl", DURATION, { placeholder: "unlimited, or such as 24h" }],
  ["Max size", "max_bytes", "max-bucket-size", BYTES, unlimited],
  ["Max value size", "max_msg_size", "max-value-size", BYTES, unlimited],
  DESCRIPTION,
];
export const CONSUMER = [
  ["Filter subjects", "filter_subjects", "filter", LIST, { placeholder: "all subjects" }],
  ["Deliver", "deliver_policy", "deliver", TEXT, { options: ["all", "new", "last"] }],
  ["Ack policy", "ack_policy", "ack", TEXT, { options: ["explicit", "all", "none"] }],
  ["Ack wait", "ack_wait", "wait", DURATION, { placeholder: "30s" }],
  ["Max deliveries", "max_deliver", "max-deliver", COUNT, unlimited],
  ["Max ack pending", "max_ack_pending", "max-pending", COUNT, { placeholder: "1000" }],
  DESCRIPTION,
];

export const changedKeys = (before, after) =>
  Object.keys({ ...before, ...after }).filter((key) => JSON.stringify(before[key]) !== JSON.stringify(after[key]));

/** Returns a flag for each of `keys`, or `undefined` if one has none that means the same. */
export function flagsOf(settings, keys, config) {
  if (!keys.every((key) => settings.some((setting) => setting[1] === key))) return undefined;
  const flags = [];
  for (const [, key, flag, type, { options } = {}] of settings.filter(([, key]) => keys.includes(key))) {
    const values = [config[key]].flat();
    if (!(options?.includes(config[key]) ?? type.format(config[key]) !== "")) return undefined;
    // `nats` splits subjects at commas.
    if (type === LIST && values.some((each) => /[,\s]/.test(each))) return undefined;
    const text = (value) => key === "retention" && value === "workqueue" ? "work" : type.format(value);
    flags.push(...values.map((value) => `--${flag}=${text(value)}`));
  }
  return flags;
}

/** `nats … edit` writes the whole configuration back. It keeps these fields, and may reset others such as `no_ack`. */
const KEPT = new Set([
  ...[...STREAM, ...BUCKET, ...CONSUMER].map(([, key]) => key),
  ...["name", "metadata", "num_replicas", "max_consumers", "discard", "storage", "duplicate_window", "compression"],
  ...["allow_direct", "deny_delete", "deny_purge", "allow_rollup_hdrs", "consumer_limits", "allow_msg_ttl"],
  ...["durable_name", "replay_policy", "max_waiting", "deliver_subject", "deliver_group", "pause_until"],
]);

/** The flags of `nats stream edit`. The last two have no field in a stream's editor. */
export const STREAM_EDIT = [
  ...STREAM.filter(([, key]) => key !== "retention"),
  ["", "max_msg_size", "max-msg-size", BYTES],
  ["", "duplicate_window", "dupe-window", DURATION],
];

/** As `flagsOf`, for the settings that an edit changes. */
export function editFlags(settings, before, after) {
  if (Object.entries(before).some(([key, value]) => value && !KEPT.has(key))) return undefined;
  return flagsOf(settings.filter((setting) => !setting[4]?.options), changedKeys(before, after), after);
}

/** The server refuses a duplicate window that is longer than the maximum age. */
export function withFittingWindow(config) {
  const isLonger = config.max_age > 0 && config.duplicate_window > config.max_age;
  return isLonger ? { ...config, duplicate_window: config.max_age } : config;
}

const DEFAULT_WINDOW = 120e9;

export function windowNote({ max_age: age, duplicate_window: window }) {
  const isLowered = age > 0 && (window || DEFAULT_WINDOW) > age;
  return isLowered ? `The duplicate window is lowered to ${DURATION.format(age)}, the maximum age.` : "";
}

/** A change of these settings removes only what `removals` names. */
const UNDERSTOOD = new Set([...STREAM_EDIT.map(([, key]) => key), "metadata"]);

/** Says what a new configuration removes from a stream, at most. */
export function removals(before, after) {
  const removed = [
    ["max_age", `messages older than ${DURATION.format(after.max_age)}`],
    ["max_msgs", `all but the newest ${after.max_msgs} messages`],
    ["max_bytes", `all but the newest ${BYTES.format(after.max_bytes)}`],
    ["max_msgs_per_subject", `all but the newest ${after.max_msgs_per_subject} of each subject or key`],
  ].filter(([key]) => after[key] > 0 && !(before[key] > 0 && before[key] <= after[key])).map(([, text]) => text);
  if (after.retention === "interest" && before.retention !== "interest") {
    removed.push("messages that no consumer needs");
  }
  const said = removed.length === 0 ? "" : `Saving removes ${removed.join(", and ")}.`;
  const others = changedKeys(before, after).filter((key) => !UNDERSTOOD.has(key));
  if (others.length === 0) return said || "Saving removes no messages.";
  return `${said} The page cannot tell whether the change of ${others.join(", ")} removes messages.`.trim();
}

/** Says what a new configuration of a consumer removes, at most. */
export function consumerRemovals(retention, before, after) {
  const changed = changedKeys(before, after);
  return [
    retention === "interest" && changed.some((key) => /^filter_subjects?$/.test(key)) &&
    "A narrower filter removes the messages that no other consumer needs.",
    retention !== "limits" && changed.some((key) => ["max_deliver", "metadata"].includes(key)) &&
    "Messages that have had their last delivery may be removed.",
    changed.includes("inactive_threshold") && after.inactive_threshold > 0 &&
    `The consumer is deleted when it has been unused for ${DURATION.format(after.inactive_threshold)}.`,
  ].filter(Boolean).join(" ");
}

/** Throws if the server would accept a consumer's configuration and use another ack wait. */
export function checkAckWait(before, { ack_wait: wait, backoff }) {
  if (backoff?.length > 0 && wait !== before.ack_wait && wait !== backoff[0]) {
    throw new Error('The first value of "backoff" is the ack wait. Change or remove it in "All settings as JSON".');
  }
}

/** The settings that were given a new value, and have their old one after the update. */
export const keptKeys = (before, asked, saved) =>
  changedKeys(before, asked).filter((key) =>
    asked[key] && typeof asked[key] !== "object" && !(asked[key] < 0) && saved[key] === before[key]
  );
