/** The part of a consumer's page that needs a sign-in: its settings, its oldest pending messages, and its actions. */

import { link } from "./status_columns.js";
import { action, ask, field } from "./status_dialog.js";
import { editConsumer } from "./status_editors.js";
import { declaredNote, sentences } from "./status_effects.js";
import { messageRow } from "./status_payload.js";
import { readMessage } from "./status_reader.js";
import { api, checkUnchanged } from "./status_session.js";
import { DURATION, nats, natsApi } from "./status_syntax.js";
import { box, byId, count, hasChanged, make } from "./status_text.js";

const DURATIONS = ["ack_wait", "backoff", "idle_heartbeat", "inactive_threshold", "max_expires", "priority_timeout"];
/** How the API writes a time that is not set. */
const NO_TIME = /^0001-01-01T/;

/** Without `row`, hides the section and drops its data. A new `generation` loads it again. */
export function showConsumer(stream, row, generation) {
  const section = byId("consumer");
  section.hidden = row === undefined;
  if (hasChanged(section, row && [row.stream, row.id, generation])) {
    section.replaceChildren(make("h3", "Oldest pending messages"), make("div"), make("h3", "Settings"), make("div"));
    if (row !== undefined) void fill(section.lastChild, () => settings(stream.name, row.consumer));
  }
  const list = section.children[1];
  if (row === undefined || list.isLoading || list.querySelector("[open], [role=alert], :focus")) return;
  if (hasChanged(list, row.oldest_unacked)) void fill(list, () => pending(stream.name, row.oldest_unacked));
}

async function fill(element, load) {
  element.isLoading = true;
  element.replaceChildren(...await load().catch((error) => [make("p", error.message, { role: "alert" })]));
  element.isLoading = false;
}

async function pending(stream, sequences) {
  const messages = (await Promise.all(sequences.map((seq) => readMessage(stream, { seq })))).filter(Boolean);
  return messages.length === 0
    ? [make("p", "This node knows of no message that waits for an ack.")]
    : messages.map((each) => messageRow(each));
}

async function settings(stream, name) {
  const { name: _, metadata = {}, ...config } = (await api(`CONSUMER.INFO.${stream}.${name}`)).config;
  const entries = [...Object.entries(config), ...Object.entries(metadata).filter(([key]) => !key.startsWith("_"))];
  const facts = entries.filter(([, value]) => value !== 0 && !NO_TIME.test(value)).map(([key, value]) => {
    const text = value === -1
      ? "unlimited"
      : [value].flat().map(DURATIONS.includes(key) ? DURATION.format : String).join(", ");
    return box("div", "", make("dt", key), make("dd", text));
  });
  return [box("dl", "", ...facts)];
}

/** `latest` returns the stream and the consumer's row at the time of a click. */
export function consumerActions(latest) {
  const [stream, row] = latest();
  return [
    row.paused_until === undefined
      ? action("Pause", () => pause(stream.name, row.consumer))
      : action("Resume", () => resume(stream.name, row.consumer)),
    action("Reset", () => reset(...latest())),
    action("Edit", () => editConsumer(latest()[0], row.consumer)),
    action("Delete", () => remove(...latest()), "danger"),
  ];
}

function pause(stream, name) {
  ask({
    ...{ title: `Pause consumer ${name}?`, label: "Pause" },
    fields: [field("Duration", "duration", { value: "1h", required: true })],
    effect: "Nothing is delivered during the pause. The stream's limits still apply.",
    command: ({ duration }) => nats("consumer pause", [stream, name, DURATION.format(DURATION.parse(duration))]),
    async act({ duration }) {
      // The browser's clock may differ from the server's.
      const { now } = await (await fetch("streaming/statusz?list=live")).json();
      await api(`CONSUMER.PAUSE.${stream}.${name}`, { pause_until: new Date(now + DURATION.parse(duration) / 1e6) });
    },
  });
}

function resume(stream, name) {
  ask({
    ...{ title: `Resume consumer ${name}?`, label: "Resume" },
    command: nats("consumer resume", [stream, name]),
    act: () => api(`CONSUMER.PAUSE.${stream}.${name}`, {}),
  });
}

function reset(stream, { consumer, pending }) {
  const { name, retention, last } = stream;
  const request = ({ seq }) => [`CONSUMER.RESET.${name}.${consumer}`, seq === "" ? {} : { seq: Number(seq) }];
  const skipped = retention === "limits" ? "skipped" : "skipped, and may be removed from the stream";
  ask({
    ...{ title: `Reset consumer ${consumer}?`, label: "Reset", isDestructive: true },
    fields: [field("Sequence", "seq", { type: "number", min: 1, max: last + 1, placeholder: "oldest unacknowledged" })],
    effect: ({ seq }) =>
      `This forgets all pending acks (now ${count(pending)}) and delivery counts. Delivery starts again at ` +
      (seq === "" ? "the oldest unacknowledged message." : `sequence ${seq}. Earlier messages are ${skipped}.`),
    command: (values) => natsApi(...request(values)),
    act: (values) => checkUnchanged(stream).then(() => api(...request(values))),
  });
}

function remove(stream, { stream: address, consumer, pending }) {
  const { name, retention } = stream;
  const messages = retention === "interest"
    ? "Messages that no other consumer needs are removed."
    : "The stream keeps its messages.";
  ask({
    ...{ title: `Delete consumer ${consumer}?`, label: "Delete", isDestructive: true },
    effect: sentences(
      `This removes the consumer, its position in ${name} and all its pending acks (now ${count(pending)}).`,
      messages,
      declaredNote(stream, consumer),
    ),
    command: nats("consumer rm", [name, consumer]),
    async act() {
      await checkUnchanged(stream);
      await api(`CONSUMER.DELETE.${name}.${consumer}`);
      location.hash = link("", "consumers", { stream: address }).href;
    },
  });
}
