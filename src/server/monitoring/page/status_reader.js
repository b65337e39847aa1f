/**
 * Reads a stream with the JetStream API, for users who may not run the admin command `channel.messages`. That takes a
 * request per message, so a search covers fewer of them.
 */

import { api } from "./status_session.js";
import { matches } from "./status_syntax.js";
import { textOf } from "./status_text.js";

const ROWS = 25;
const SEARCH_TIMEOUT = 2_000;
/** The API lists subjects without a page size. */
const SUBJECTS_MAX = 10_000;
const NO_MESSAGE = 10037;

/** Returns `undefined` if there is no such message. */
export async function readMessage(stream, selector) {
  try {
    const { subject, seq, time, hdrs = "", data = "" } = (await api(`STREAM.MSG.GET.${stream}`, selector)).message;
    const headers = textOf(hdrs).split("\r\n").slice(1).filter(Boolean);
    const isLetter = headers.some((line) => line.startsWith("Dead-Letter-Channel:"));
    return {
      dead_letter: isLetter,
      channel: subject,
      sequence: seq,
      time,
      headers,
      bytes: data,
      size: atob(data).length,
    };
  } catch (error) {
    if (error.code !== NO_MESSAGE) throw error;
  }
}

/** Takes and returns what `channel.messages` does. `nameOf` maps a subject to its key or object name. */
export function readPage(stream, request, nameOf) {
  return request.view === "messages" ? newest(stream, request) : subjects(stream, request, nameOf);
}

async function newest({ name, last }, { filter = ">", text = "", time, to = last }) {
  const later = time && await readMessage(name, { start_time: time });
  to = Math.min(to, last, later ? later.sequence - 1 : last);
  const first = (await readMessage(name, { seq: 1, next_by_subj: filter }))?.sequence ?? Infinity;
  let at = Math.min(to, (await readMessage(name, { last_by_subj: filter }))?.sequence ?? 0);
  const messages = [];
  for (const end = Date.now() + SEARCH_TIMEOUT; at >= first && messages.length < ROWS; at--) {
    if (Date.now() > end) return { messages, to, older: at, partial: true };
    const message = await readMessage(name, { seq: at, next_by_subj: filter });
    if (message?.sequence !== at) continue;
    if ([textOf(message.bytes), ...message.headers].some((part) => part.includes(text))) messages.push(message);
  }
  return { messages, to, older: at >= first ? at : undefined };
}

async function subjects({ name, num_subjects: number }, { view, filter = "", after = "" }, nameOf) {
  const isMany = number > SUBJECTS_MAX;
  if (isMany && (/^$|[*>]/.test(filter) || view === "objects")) {
    throw new Error(
      `There are too many ${view} to list without admin permissions: search for a whole name.`,
    );
  }
  const pattern = view === "objects" ? "$O.*.M.>" : `${view === "keys" ? "$KV.*." : ""}${isMany ? filter : ">"}`;
  const counts = (await api(`STREAM.INFO.${name}`, { subjects_filter: pattern })).state.subjects ?? {};
  const found = Object.keys(counts).filter((each) => nameOf(each).includes(filter) || matches(filter, nameOf(each)));
  const rest = found.filter((subject) => subject > after).sort();
  const messages = [];
  for (const subject of rest.slice(0, ROWS)) {
    const message = await readMessage(name, { last_by_subj: subject });
    if (message !== undefined) messages.push({ ...message, count: counts[subject] });
  }
  return { messages, total: found.length, has_next: rest.length > ROWS };
}
