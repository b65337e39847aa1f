/** The dialogs that create and edit streams, buckets and consumers with the JetStream API. */

import { displayName } from "./status_columns.js";
import { ask, field, inform } from "./status_dialog.js";
import { brokerNote, declaredNote, sentences } from "./status_effects.js";
import { api, checkUnchanged } from "./status_session.js";
import {
  BUCKET,
  changedKeys,
  checkAckWait,
  CONSUMER,
  consumerRemovals,
  editFlags,
  flagsOf,
  keptKeys,
  removals,
  STREAM,
  STREAM_EDIT,
  windowNote,
  withFittingWindow,
} from "./status_settings.js";
import { nats, natsApi } from "./status_syntax.js";
import { box, make } from "./status_text.js";

/**
 * The JSON holds the configuration, and each field edits one of its members, so that all others stay as they are.
 * `request(name, config)` returns the API's verb and body, and `command(name, config)` an equal line with a verb of
 * `nats`, if there is one. `save` sends the request.
 */
function edit({ title, settings, before, namePattern, request, command, effect, save = api, done }) {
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
    effect: () => effect?.(JSON.parse(json.value)) ?? "",
    command({ name }) {
      const config = JSON.parse(json.value);
      if (isNew ? name === "" : changedKeys(before, config).length === 0) return "";
      const sent = request(name, config);
      return command(name, config) || natsApi(...sent);
    },
    label: isNew ? "Create" : "Save",
    async act({ name }) {
      const config = JSON.parse(json.value);
      const reply = await save(...request(name, config));
      const kept = isNew ? [] : keptKeys(before, config, reply.config);
      if (kept.length > 0) {
        inform(title, make("p", `The server has not changed ${kept.join(", ")}.`, { role: "alert" }));
      }
      done?.(name);
    },
  });
}

/**
 * Reads a configuration with the API's `verb`. An update replaces all of it, so `save` reads it again, and refuses to
 * undo what somebody else has changed.
 */
async function opened(noun, verb) {
  const { config, created } = await api(verb);
  const save = async (...request) => {
    const present = await api(verb);
    const changed = changedKeys({ ...config, created }, { ...present.config, created: present.created });
    if (changed.length === 0) return await api(...request);
    throw new Error(`The ${noun} has changed meanwhile (${changed.join(", ")}): cancel, and edit it again.`);
  };
  return { config, save };
}

function validate(input, apply) {
  try {
    apply(input);
    input.setCustomValidity("");
  } catch (error) {
    input.setCustomValidity(error.message);
  }
}

/** The line that creates something. `defaults` are what `nats` sends without the flags of `settings`. */
function creation(verb, operands, fixed, settings, defaults, config) {
  // A choice is always named, so that the line does not depend on a default of `nats`.
  const choices = settings.filter((setting) => setting[4]?.options).map(([, key]) => key);
  const flags = flagsOf(settings, [...choices, ...changedKeys(defaults, config)], config);
  return flags && nats(verb, operands, [...fixed, ...flags]);
}

const NAME = { pattern: String.raw`[^\s.*>\/\\]+`, title: "No spaces, dots, slashes or wildcards" };

/** `done` gets the stream's name. */
export function createStream(done) {
  const before = { retention: "limits", storage: "file", allow_direct: true };
  edit({
    ...{ title: "New stream", settings: STREAM, namePattern: NAME, before, effect: windowNote, done },
    request: (name, config) => [`STREAM.CREATE.${name}`, { ...config, name }],
    // Without subjects, `nats` prompts for them.
    command: (name, config) =>
      config.subjects && creation("stream add", [name], ["--defaults"], STREAM, before, config),
  });
}

export function createBucket(done) {
  const before = {
    max_msgs_per_subject: 1,
    discard: "new",
    allow_rollup_hdrs: true,
    deny_delete: true,
    allow_direct: true,
  };
  edit({
    ...{ title: "New bucket", settings: BUCKET, before, done: (name) => done(`KV_${name}`) },
    namePattern: { pattern: String.raw`[\w\-]+`, title: "Letters, digits, - and _" },
    request: (
      name,
      config,
    ) => [`STREAM.CREATE.KV_${name}`, { ...config, name: `KV_${name}`, subjects: [`$KV.${name}.>`] }],
    command: (name, config) => creation("kv add", [name], [], BUCKET, before, config),
  });
}

export async function editStream(stream) {
  const isBucket = stream.kind === "buckets";
  const noun = isBucket ? "bucket" : "stream";
  const { config: before, save } = await opened(noun, `STREAM.INFO.${stream.name}`);
  edit({
    title: `Edit ${noun} ${isBucket ? displayName(stream) : stream.name}`,
    ...{ settings: isBucket ? BUCKET : STREAM, before, save },
    request: (_, config) => [`STREAM.UPDATE.${stream.name}`, withFittingWindow(config)],
    command(_, config) {
      // `nats kv edit` resets further settings, and `nats stream edit` warns against editing a bucket.
      const flags = stream.kind === "streams" && editFlags(STREAM_EDIT, before, withFittingWindow(config));
      return flags && nats("stream edit", [stream.name], flags);
    },
    effect: (config) =>
      sentences(removals(before, config), windowNote(config), brokerNote(stream), declaredNote(stream)),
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
  const before = { deliver_policy: "all", ack_policy: "explicit" };
  edit({
    ...{ title: `New consumer of ${stream}`, settings: CONSUMER, namePattern: NAME, before, done },
    request(name, config) {
      checkAckWait(before, config);
      return consumerRequest(stream, name, { ...config, durable_name: name }, "create");
    },
    command: (name, config) =>
      creation("consumer add", [stream, name], ["--pull", "--defaults"], CONSUMER, before, config),
  });
}

export async function editConsumer(stream, name) {
  const { config: { filter_subject: filter, ...rest }, save } = await opened(
    "consumer",
    `CONSUMER.INFO.${stream.name}.${name}`,
  );
  const before = filter ? { ...rest, filter_subjects: [filter] } : rest;
  edit({
    ...{ title: `Edit consumer ${name}`, settings: CONSUMER, before },
    request(_, config) {
      checkAckWait(before, config);
      return consumerRequest(stream.name, name, config, "update");
    },
    command(_, config) {
      // `nats` edits only durable consumers.
      const flags = before.durable_name && editFlags(CONSUMER, before, config);
      return flags && nats("consumer edit", [stream.name, name], flags);
    },
    effect: (config) => sentences(consumerRemovals(stream.retention, before, config), declaredNote(stream, name)),
    save: (...request) => checkUnchanged(stream).then(() => save(...request)),
  });
}
