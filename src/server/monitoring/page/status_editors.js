/** The dialogs that create and edit streams, buckets and consumers with the JetStream API. */

import { displayName } from "./status_columns.js";
import { ask, field } from "./status_dialog.js";
import { api } from "./status_session.js";
import { BYTES, COUNT, DURATION, LIST, nats, natsApi, TEXT } from "./status_syntax.js";
import { box, make } from "./status_text.js";

const unlimited = { placeholder: "unlimited" };
const DESCRIPTION = ["Description", "description", "description", TEXT];

/** Each setting: label, field of the API, flag of `nats`, type, and properties. A choice is fixed at creation. */
const STREAM = [
  ["Subjects", "subjects", "subjects", LIST, { placeholder: "orders.> refunds.*" }],
  ["Retention", "retention", "retention", TEXT, { options: ["limits", "workqueue", "interest"] }],
  ["Max age", "max_age", "max-age", DURATION, { placeholder: "unlimited, or such as 7d" }],
  ["Max messages", "max_msgs", "max-msgs", COUNT, unlimited],
  ["Max size", "max_bytes", "max-bytes", BYTES, { placeholder: "unlimited, or such as 1GB" }],
  ["Max messages per subject", "max_msgs_per_subject", "max-msgs-per-subject", COUNT, unlimited],
  DESCRIPTION,
];
const BUCKET = [
  ["History", "max_msgs_per_subject", "history", COUNT, { type: "number", min: 1, max: 64, required: true }],
  ["TTL", "max_age", "ttl", DURATION, { placeholder: "unlimited, or such as 24h" }],
  ["Max size", "max_bytes", "max-bucket-size", BYTES, unlimited],
  ["Max value size", "max_msg_size", "max-value-size", BYTES, unlimited],
  DESCRIPTION,
];
const CONSUMER = [
  ["Filter subjects", "filter_subjects", "filter", LIST, { placeholder: "all subjects" }],
  ["Deliver", "deliver_policy", "deliver", TEXT, { options: ["all", "new", "last"] }],
  ["Ack policy", "ack_policy", "ack", TEXT, { options: ["explicit", "all", "none"] }],
  ["Ack wait", "ack_wait", "wait", DURATION, { placeholder: "30s" }],
  ["Max deliveries", "max_deliver", "max-deliver", COUNT, unlimited],
  ["Max ack pending", "max_ack_pending", "max-pending", COUNT, { placeholder: "1000" }],
  DESCRIPTION,
];

/**
 * The JSON holds the configuration, and each field edits one of its members, so that all others stay as they are.
 * `request(name, config)` returns the API's verb and body, and `words(name)` the command without the settings' flags.
 */
function edit({ title, settings, before, namePattern, request, words, effect, done }) {
  const isNew = namePattern !== undefined;
  const jsonField = field("Configuration", "json", { rows: 12, value: JSON.stringify(before, null, 2) });
  const json = jsonField.lastChild;
  const shown = settings.filter(([, , , , properties]) => isNew || !properties?.options);
  const fields = shown.map(([label, key, , type, properties]) => {
    const write = (text) => ({ ...JSON.parse(json.value), [key]: text === "" ? undefined : type.parse(text) });
    const oninput = ({ target }) =>
      validate(target, () => json.value = JSON.stringify(write(target.value.trim()), null, 2));
    return field(label, key, { ...properties, value: type.format(before[key]), oninput });
  });
  json.oninput = () =>
    validate(json, () => {
      const config = JSON.parse(json.value);
      shown.forEach(([, key, , type], i) =>
        validate(fields[i].lastChild, (input) => input.value = type.format(config[key]))
      );
    });
  const all = box("details", "whole", make("summary", "All settings as JSON"), jsonField);
  json.oninvalid = () => all.open = true;
  ask({
    title,
    fields: [...isNew ? [field("Name", "name", { required: true, ...namePattern })] : [], ...fields, all],
    effect: () => effect?.(before, JSON.parse(json.value)) ?? "",
    command({ name }) {
      const config = JSON.parse(json.value);
      const flags = flagsOf(shown, before, config);
      return name === "" ? "" : flags ? nats(...words(name), ...flags) : natsApi(...request(name, config));
    },
    label: isNew ? "Create" : "Save",
    async act({ name }) {
      await api(...request(name, JSON.parse(json.value)));
      done?.(name);
    },
  });
}

function validate(input, apply) {
  try {
    apply(input);
    input.setCustomValidity("");
  } catch (error) {
    input.setCustomValidity(error.message);
  }
}

/** Returns `undefined` if flags cannot express the change. */
function flagsOf(settings, before, after) {
  const set = settings.filter(([, key, , type, { options } = {}]) =>
    options?.includes(after[key]) ?? type.format(after[key]) !== ""
  );
  const changed = Object.keys({ ...before, ...after }).filter((key) =>
    JSON.stringify(before[key]) !== JSON.stringify(after[key])
  );
  if (!changed.every((key) => set.some((setting) => setting[1] === key))) return undefined;
  return set.flatMap(([, key, flag, type]) =>
    [after[key]].flat().map((value) =>
      `--${flag}=${key === "retention" && value === "workqueue" ? "work" : type.format(value)}`
    )
  );
}

/** Says what a new configuration removes from a stream. */
function removals(before, after) {
  const removed = [
    ["max_age", `messages older than ${DURATION.format(after.max_age)}`],
    ["max_msgs", `all but the newest ${after.max_msgs} messages`],
    ["max_bytes", `all but the newest ${BYTES.format(after.max_bytes)}`],
    ["max_msgs_per_subject", `all but the newest ${after.max_msgs_per_subject} of each subject or key`],
  ].filter(([key]) => after[key] > 0 && !(before[key] > 0 && before[key] <= after[key])).map(([, text]) => text);
  if (after.retention === "interest" && before.retention !== "interest") {
    removed.push("messages that no consumer needs");
  }
  return removed.length === 0 ? "Saving removes no messages." : `Saving removes ${removed.join(", and ")}.`;
}

const NAME = { pattern: String.raw`[^\s.*>\/\\]+`, title: "No spaces, dots, slashes or wildcards" };

/** `done` gets the stream's name. */
export function createStream(done) {
  edit({
    ...{ title: "New stream", settings: STREAM, namePattern: NAME, done },
    before: { retention: "limits", storage: "file", allow_direct: true },
    request: (name, config) => [`STREAM.CREATE.${name}`, { ...config, name }],
    words: (name) => ["stream", "add", name, "--defaults"],
  });
}

export function createBucket(done) {
  edit({
    ...{ title: "New bucket", settings: BUCKET, done: (name) => done(`KV_${name}`) },
    namePattern: { pattern: String.raw`[\w\-]+`, title: "Letters, digits, - and _" },
    before: { max_msgs_per_subject: 1, discard: "new", allow_rollup_hdrs: true, deny_delete: true, allow_direct: true },
    request: (
      name,
      config,
    ) => [`STREAM.CREATE.KV_${name}`, { ...config, name: `KV_${name}`, subjects: [`$KV.${name}.>`] }],
    words: (name) => ["kv", "add", name],
  });
}

export async function editStream(stream) {
  const isBucket = stream.kind === "buckets";
  const name = isBucket ? displayName(stream) : stream.name;
  edit({
    title: `Edit ${isBucket ? "bucket" : "stream"} ${name}`,
    settings: isBucket ? BUCKET : STREAM,
    before: (await api(`STREAM.INFO.${stream.name}`)).config,
    request(_, config) {
      // The server refuses a duplicate window that is longer than the maximum age.
      const isLonger = config.max_age > 0 && config.duplicate_window > config.max_age;
      return [`STREAM.UPDATE.${stream.name}`, isLonger ? { ...config, duplicate_window: config.max_age } : config];
    },
    words: () => [isBucket ? "kv" : "stream", "edit", name],
    effect: removals,
  });
}

/** As client libraries do, this puts a single filter into the subject, where permissions can name it. */
function consumerRequest(stream, name, config, action) {
  const { filter_subjects: filters = [], ...rest } = config;
  const [suffix, sent] = filters.length === 1
    ? [`.${filters[0]}`, { ...rest, filter_subject: filters[0] }]
    : ["", config];
  return [`CONSUMER.CREATE.${stream}.${name}${suffix}`, { stream_name: stream, action, config: sent }];
}

export function createConsumer(stream, done) {
  edit({
    ...{ title: `New consumer of ${stream}`, settings: CONSUMER, namePattern: NAME, done },
    before: { deliver_policy: "all", ack_policy: "explicit" },
    request: (name, config) => consumerRequest(stream, name, { ...config, durable_name: name }, "create"),
    words: (name) => ["consumer", "add", stream, name, "--pull", "--defaults"],
  });
}

export async function editConsumer({ name: stream, retention }, name) {
  const { filter_subject: filter, ...config } = (await api(`CONSUMER.INFO.${stream}.${name}`)).config;
  edit({
    ...{ title: `Edit consumer ${name}`, settings: CONSUMER },
    before: filter ? { ...config, filter_subjects: [filter] } : config,
    request: (_, changed) => consumerRequest(stream, name, changed, "update"),
    words: () => ["consumer", "edit", stream, name],
    effect: () =>
      retention === "interest" ? "A narrower filter removes the messages that no other consumer needs." : "",
  });
}
