/** The dialogs that remove or change stored data. Each says what it removes. */

import { displayName } from "./status_columns.js";
import { ask, field } from "./status_dialog.js";
import { administered, api, command, request } from "./status_session.js";
import { nats, operands } from "./status_syntax.js";
import { counted, exactText, size, whole } from "./status_text.js";

const upTo = (last) =>
  field("Up to sequence", "last", { type: "number", min: 1, max: last, value: last, required: true });

export function deleteStream(stream) {
  const name = displayName(stream);
  const [noun, words, contents] = {
    streams: ["stream", ["stream", "rm"], counted(stream.msgs, "message")],
    buckets: ["bucket", ["kv", "del"], `${counted(stream.num_subjects, "key")} with all revisions`],
    objects: ["object store", ["object", "del"], "objects"],
  }[stream.kind];
  ask({
    ...{ title: `Delete ${noun} ${name}?`, label: "Delete", isDestructive: true },
    effect: `This removes the ${noun}, its ${contents} (${size(stream.bytes)}) and its ${
      counted(stream.consumers, "consumer")
    }. It cannot be undone.`,
    command: nats(...words, ...operands(name)),
    async act() {
      await api(`STREAM.DELETE.${stream.name}`);
      location.hash = stream.kind;
    },
  });
}

/** The sequence is always sent, so that a message which arrives meanwhile stays. */
export function purgeStream({ name, channel, account }, filter, newest) {
  ask({
    ...{ title: `Purge stream ${name}?`, fields: [upTo(newest)], label: "Purge", isDestructive: true },
    effect: ({ last }) =>
      `This removes every message on ${filter || "all subjects"} up to and including sequence ${whole.format(last)}. ` +
      `${filter ? "Other subjects and later" : "Later"} messages stay. It cannot be undone.`,
    command: ({ last }) =>
      nats("stream", "purge", name, ...filter ? [`--subject=${filter}`] : [], `--seq=${Number(last) + 1}`),
    async act({ last }) {
      const before = Number(last) + 1;
      try {
        await api(`STREAM.PURGE.${name}`, { filter: filter || undefined, seq: before });
      } catch (error) {
        // A user of the streaming account may have only the admin command, which takes no filter.
        if (error.status !== 403 || filter || account !== undefined) throw error;
        await command("channel.purge", { channel, before });
      }
    },
  });
}

export function purgeChannel({ channel, name }, newest) {
  ask({
    ...{ title: `Purge ${name}?`, fields: [upTo(newest)], label: "Purge", isDestructive: true },
    effect: ({ last }) => `This removes every message up to and including sequence ${whole.format(last)}.`,
    ...administered("channel.purge", ({ last }) => ({ channel, before: Number(last) + 1 })),
  });
}

export function deleteMessage({ name }, { sequence, channel: subject }) {
  ask({
    ...{ title: `Delete message ${sequence}?`, label: "Delete", isDestructive: true },
    effect:
      `This removes message ${sequence} on ${subject} from stream ${name}, for all consumers. It cannot be undone.`,
    command: nats("stream", "rmm", name, sequence),
    act: () => api(`STREAM.MSG.DELETE.${name}`, { seq: sequence }),
  });
}

export function requeueOne({ channel, name }, { sequence }) {
  ask({
    ...{ title: `Publish dead letter ${sequence} again?`, label: "Requeue" },
    effect: `This appends the message to the stream or channel that it came from, and removes it from ${name}.`,
    ...administered("channel.requeue", () => ({ channel, sequence })),
  });
}

export function requeueAll({ channel, name }, newest) {
  ask({
    ...{ title: `Publish the dead letters in ${name} again?`, fields: [upTo(newest)], label: "Requeue" },
    effect: `This appends each message to the stream or channel that it came from, and removes it from ${name}.`,
    async act({ last }) {
      // Each command requeues one batch.
      while ((await command("channel.requeue", { channel, up_to: Number(last) })).requeued > 0);
    },
  });
}

const WRONG_LAST_SEQUENCE = 10071;

/** Fails unless the key has the revision that the user has seen. */
async function writeKey(bucket, key, revision, value, ...headers) {
  try {
    await request(`$KV.${bucket}.${key}`, value, [`Nats-Expected-Last-Subject-Sequence: ${revision}`, ...headers]);
  } catch (error) {
    if (error.code !== WRONG_LAST_SEQUENCE) throw error;
    throw new Error(
      `Key ${key} ${
        revision === 0 ? "is in the list already: edit it there" : "has changed meanwhile: refresh the list"
      }.`,
    );
  }
}

export function createKey(stream) {
  const bucket = displayName(stream);
  const valid = {
    required: true,
    pattern: String.raw`[\w\-\/=]+(\.[\w\-\/=]+)*`,
    title: "Letters, digits and - _ / = .",
  };
  ask({
    ...{ title: `New key in ${bucket}`, label: "Create" },
    fields: [field("Key", "key", valid), field("Value", "value", { rows: 6 })],
    command: ({ key, value }) => key && nats("kv", "create", ...operands(bucket, key, value)),
    act: ({ key, value }) => writeKey(bucket, key, 0, value),
  });
}

export function editKey(stream, key, message) {
  const bucket = displayName(stream);
  const text = exactText(message);
  ask({
    ...{ title: `Edit key ${key}`, label: "Save" },
    fields: [field("Value", "value", { rows: 10, value: text ?? "", required: text === undefined })],
    effect:
      (text === undefined ? "The current value is binary, too large or has CR line ends, so it is not shown. " : "") +
      `Saving replaces revision ${message.sequence}.`,
    command: ({ value }) => nats("kv", "update", ...operands(bucket, key, value), message.sequence),
    act: ({ value }) => writeKey(bucket, key, message.sequence, value),
  });
}

export function deleteKey(stream, key, { sequence }) {
  const bucket = displayName(stream);
  const history = stream.max_msgs_per_subject === 1
    ? "The bucket keeps no history."
    : "Its recent revisions stay in the history.";
  ask({
    ...{ title: `Delete key ${key}?`, label: "Delete", isDestructive: true },
    effect: `This removes the value of ${key} from bucket ${bucket}. ${history}`,
    command: nats("kv", "del", ...operands(bucket, key)),
    act: () => writeKey(bucket, key, sequence, "", "KV-Operation: DEL"),
  });
}
