/** The dialogs that remove or change stored data. Each says what it removes. */

import { displayName } from "./status_columns.js";
import { ask, field } from "./status_dialog.js";
import { brokerNote, copiesNote, declaredNote, purgeEffect, sentences } from "./status_effects.js";
import { administered, api, checkUnchanged, command, request } from "./status_session.js";
import { commandLine, nats, natsMessage } from "./status_syntax.js";
import { counted, exactText, size } from "./status_text.js";

const upTo = (last) =>
  field("Up to sequence", "last", { type: "number", min: 1, max: last, value: last, required: true });

export function deleteStream(stream) {
  const name = displayName(stream);
  const [noun, verb, contents, amount] = {
    streams: ["stream", "stream rm", "messages", counted(stream.msgs, "message")],
    buckets: ["bucket", "kv del", "keys, revisions", counted(stream.num_subjects, "key")],
    objects: ["object store", "object del", "objects", "objects"],
  }[stream.kind];
  ask({
    ...{ title: `Delete ${noun} ${name}?`, label: "Delete", isDestructive: true },
    effect: sentences(
      `This removes the ${noun} with all its ${contents} and consumers, also those that are added meanwhile.`,
      `It now has ${amount} (${size(stream.bytes)}) and ${counted(stream.consumers, "consumer")}.`,
      ...[brokerNote(stream), copiesNote(stream), "It cannot be undone.", declaredNote(stream)],
    ),
    command: nats(verb, [name]),
    async act() {
      await checkUnchanged(stream);
      await api(`STREAM.DELETE.${stream.name}`);
      location.hash = stream.kind;
    },
  });
}

/** The sequence is always sent, so that a message which arrives meanwhile stays. */
export function purgeStream(stream, filter, newest) {
  const { name, channel, account } = stream;
  ask({
    ...{ title: `Purge stream ${name}?`, fields: [upTo(newest)], label: "Purge", isDestructive: true },
    effect: ({ last }) => purgeEffect(stream, filter, Number(last)),
    // `nats` reads `--seq=1` as no limit.
    command: ({ last }) =>
      last >= 1
        ? nats("stream purge", [name], [...filter ? [`--subject=${filter}`] : [], `--seq=${Number(last) + 1}`])
        : "",
    async act({ last }) {
      const before = Number(last) + 1;
      await checkUnchanged(stream);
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

/** `target` is a STAN channel, or a stream of another account. */
export function purgeChannel(target, newest) {
  const { channel, name, kind } = target;
  const purge = administered("channel.purge", ({ last }) => ({ channel, before: Number(last) + 1 }));
  ask({
    ...{ title: `Purge ${name}?`, fields: [upTo(newest)], label: "Purge", isDestructive: true },
    effect: ({ last }) => purgeEffect(target, "", Number(last)),
    command: purge.command,
    async act(values) {
      if (kind !== "channels") await checkUnchanged(target);
      await purge.act(values);
    },
  });
}

export function deleteMessage(stream, { sequence, channel: subject }) {
  const { name } = stream;
  ask({
    ...{ title: `Delete message ${sequence}?`, label: "Delete", isDestructive: true },
    effect: sentences(
      `This removes message ${sequence} on ${subject} from stream ${name}, for all consumers.`,
      ...[brokerNote(stream), "It cannot be undone."],
    ),
    command: nats("stream rmm", [name, sequence]),
    async act() {
      await checkUnchanged(stream);
      await api(`STREAM.MSG.DELETE.${name}`, { seq: sequence });
    },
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
    command: ({ last }) => commandLine("nats-streaming-server channel requeue", [channel], [`--up-to=${last}`]),
    async act({ last }) {
      // Each command requeues one batch.
      while ((await command("channel.requeue", { channel, up_to: Number(last) })).requeued > 0);
    },
  });
}

const WRONG_LAST_SEQUENCE = 10071;

const keyMessage = (bucket, key, revision, data, ...headers) => (
  { subject: `$KV.${bucket}.${key}`, data, headers: [`Nats-Expected-Last-Subject-Sequence: ${revision}`, ...headers] }
);

/** Fails unless the key has the revision that the user has seen. */
async function writeKey(bucket, key, revision, ...contents) {
  const { subject, data, headers } = keyMessage(bucket, key, revision, ...contents);
  try {
    await request(subject, data, headers);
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
    command: ({ key, value }) =>
      key &&
      (nats("kv create", [bucket, key, value]) || natsMessage("request", keyMessage(bucket, key, 0, value))),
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
    command: ({ value }) =>
      nats("kv update", [bucket, key, value, message.sequence]) ||
      natsMessage("request", keyMessage(bucket, key, message.sequence, value)),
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
    command: nats("kv del", [bucket, key]),
    async act() {
      await checkUnchanged(stream);
      await writeKey(bucket, key, sequence, "", "KV-Operation: DEL");
    },
  });
}
