/** What a removal affects. A dialog must never say less than its action removes. These functions use no browser API. */

import { matches } from "./status_syntax.js";
import { counted, whole } from "./status_text.js";

export const sentences = (...parts) => parts.filter(Boolean).join(" ");

export const brokerNote = ({ name }) =>
  name === "$MQTT_broker"
    ? "This stream is the MQTT broker's state: the account's MQTT sessions, queues, wills and retained messages go " +
      "with its messages."
    : "";

export function copiesNote(stream) {
  const { copies = [], more_copies: more } = stream;
  const names = copies.join(", ") + (more > 0 ? ` and ${whole.format(more)} more` : "");
  return copies.length === 0 ? "" : `It is the origin of ${names}, which will get no more messages from it.`;
}

/** About the stream, or about one of its consumers. */
export function declaredNote({ declared }, consumer) {
  const isDeclared = declared !== undefined && (consumer === undefined || declared.consumers.includes(consumer));
  return isDeclared ? "The configuration file declares it, and applies again at the next start or reload." : "";
}

const covers = (filter, subject) => matches(filter, subject) && (filter.endsWith(">") || !subject.endsWith(">"));

/** Describes the purge of a stream or channel up to and including the sequence `last`. */
export function purgeEffect(stream, filter, last) {
  const { subjects = [], more_subjects: more, msgs, first = Infinity } = stream;
  const isEverySubject = filter === "" || filter === ">" ||
    (subjects.length > 0 && !more && subjects.every((each) => covers(filter, each)));
  const range = `up to and including sequence ${whole.format(last)}`;
  const most = counted(Math.max(0, Math.min(msgs, last - first + 1)), "message");
  return sentences(
    isEverySubject && last >= stream.last
      ? `This empties the whole ${stream.kind === "channels" ? "channel" : "stream"}: it removes its ${most}, ${range}.`
      : `This removes every message on ${filter || "all subjects"} ${range}: at most ${most}.`,
    brokerNote(stream),
    `${isEverySubject ? "Later" : "Other subjects and later"} messages stay. It cannot be undone.`,
  );
}
