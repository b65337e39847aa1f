/** Lists, describes and removes an account's sessions and retained messages. Each call is one task of the account. */
import type { AccountInspector } from "../../ports/mqtt_inspection.ts";
import { Pauses } from "../../ports/time_slices.ts";
import { NEVER_EXPIRES, NOTHING, parseFilter, subjectOfTopic, topicOfSubject } from "../../protocol/mqtt/mod.ts";
import type {
  RetainedList,
  RetainedRange,
  RetainedView,
  SessionDetails,
  SessionView,
} from "../../protocol/monitoring/mqtt_views.ts";
import type { Refusal } from "../../protocol/operations/outcomes.ts";
import type { Awaitable, Sequence } from "../../protocol/units.ts";
import type { AccountParts } from "./account_parts.ts";
import { Kind } from "./records.ts";
import type { Retained } from "./retained.ts";
import { STEPS_PER_CHECK } from "./session_log.ts";
import type { Session } from "./session.ts";
import type { Sessions } from "./sessions.ts";
import { byBytes } from "../../protocol/bytes/text.ts";
import { pageOf } from "../../protocol/admin_pages.ts";

/** Runs a task, and resolves to its result when everything that it has seen or changed is committed. */
export type Run = <T>(task: (parts: AccountParts, sessions: Sessions) => Awaitable<T>) => Promise<T>;

const PREFIX = `${Kind.retained}.`;

/** Each page searches all retained messages, so a long list has no more pages than this. */
const PAGES = 32, PAGE_MIN = 5_000;
/** The records that one search returns. */
const BATCH = 1_024;

export function inspectorOf(run: Run): AccountInspector {
  return {
    sessions: (page) =>
      run(({ account }, { all }) => {
        const { items, next } = pageOf([...all.values()], ({ record }) => record.clientId, page);
        return { items: items.map((session) => viewOf(account, session)), next };
      }),
    session: (clientId) =>
      run(({ account }, { all }) => {
        const session = all.get(clientId);
        return session && detailsOf(account, session);
      }),
    removeSession: (clientId, id) =>
      run((_, sessions) => {
        const session = sessions.all.get(clientId);
        if (session === undefined || session.id !== (id ?? session.id)) return false;
        const text = sessions.refusalToRemove(session);
        if (text !== undefined) return { kind: "refused", text } as const;
        sessions.remove(session);
        return true;
      }),
    retained: (filter, range = {}) =>
      run(async (parts) => {
        const found = await recordsOf(parts, filter);
        return "kind" in found ? found : await listOf(parts, found, range);
      }),
    retainedMessage: (topic) =>
      run(async ({ log, retained }) => {
        if (retained.hasUncommitted) await log.settled();
        const subject = subjectOfTopic(topic);
        const sequence = subject === undefined ? undefined : log.index.subject(PREFIX + subject)?.last;
        const message = sequence === undefined ? undefined : await retained.read(sequence);
        if (sequence === undefined || message === undefined) return undefined;
        const { qos, lifetime, payload } = message;
        return { topic, stored_bytes: log.index.sizeAt(sequence), qos, expires_in: lifetime, payload };
      }),
    removeRetained: (filter, before) =>
      run(async (parts) => {
        const found = await recordsOf(parts, filter, before);
        if ("kind" in found) return found;
        let removed = 0;
        const pauses = new Pauses(parts.clock);
        for (const sequence of found) {
          removed++;
          const subject = subjectOf(parts, sequence);
          const empty = {
            subject,
            payload: NOTHING,
            properties: NOTHING,
            qos: 0,
            retain: true,
            lifetime: undefined,
          } as const;
          // A bridge's remote has a copy.
          parts.router.queueForBridges(empty, parts.subscriptions.bridgesOf(empty, undefined), parts);
          parts.retained.set(empty);
          await parts.log.whenReady();
          if (pauses.isDue) await pauses.pause();
        }
        parts.log.commitRemovals();
        return removed;
      }),
  };
}

async function recordsOf(
  { log, retained }: AccountParts,
  filter: string | undefined,
  before: Sequence = Infinity,
): Promise<Iterable<Sequence> | Refusal> {
  const parsed = filter === undefined ? undefined : parseFilter(filter);
  if (filter !== undefined && parsed?.group !== "") {
    return { kind: "refused", text: `${JSON.stringify(filter)} is not a topic filter, e.g. home/+/state or home/#` };
  }
  // A listing names the next sequence, which is final only without deferred records.
  await log.settled();
  return inBatches(retained, parsed?.pattern, Math.min(before, log.next));
}

function* inBatches(retained: Retained, pattern: string | undefined, end: Sequence): Iterable<Sequence> {
  for (let from = 0; from < end;) {
    const batch = retained.matching(pattern, from, end, BATCH);
    yield* batch;
    from = (batch[BATCH - 1] ?? end) + 1;
  }
}

function subjectOf({ log }: AccountParts, sequence: Sequence): string {
  return log.index.subjectAt(sequence)?.name.slice(PREFIX.length) ?? "";
}

/** `found` is ascending. With a range, the memory of the list does not grow with the number of messages. */
async function listOf(
  parts: AccountParts,
  found: Iterable<Sequence>,
  { from, limit = Infinity }: RetainedRange,
): Promise<RetainedList> {
  const pauses = new Pauses(parts.clock);
  const pageSize = from === undefined ? Infinity : Math.max(PAGE_MIN, Math.ceil(parts.retained.count / PAGES));
  const first = (views: RetainedView[]) => views.sort((a, b) => byBytes(a.topic, b.topic)).slice(0, limit);
  let messages: RetainedView[] = [];
  let total = 0, left = limit === 0 ? 0 : pageSize, next: Sequence | undefined;
  for (const sequence of found) {
    if (++total % STEPS_PER_CHECK === 0 && pauses.isDue) await pauses.pause();
    if (sequence < (from ?? 0)) continue;
    if (left-- > 0) {
      const subject = subjectOf(parts, sequence);
      messages.push({ topic: topicOfSubject(subject) ?? subject, stored_bytes: parts.log.index.sizeAt(sequence) });
      if (messages.length >= 2 * limit + PAGE_MIN) messages = first(messages);
    } else if (from !== undefined) next ??= sequence;
  }
  return { messages: first(messages), before: parts.log.next, total, next };
}

export function viewOf(account: string, { id, record, peer, subscriptions, queue }: Session): SessionView {
  return {
    account,
    client_id: record.clientId,
    id,
    connected: peer !== undefined,
    node: record.node,
    closed_at: record.closedAt || undefined,
    expiry: record.expiry === NEVER_EXPIRES ? undefined : record.expiry,
    subs_count: subscriptions.size,
    queued: queue.count,
    queued_bytes: queue.bytes,
    missed: queue.missed,
  };
}

function detailsOf(account: string, session: Session): SessionDetails {
  const subscriptions = [...session.subscriptions.values()].map(({ filter, qos }) => ({ filter, qos }));
  const will = session.will && topicOfSubject(session.will.message.subject);
  return { ...viewOf(account, session), subscriptions, will_topic: will };
}
