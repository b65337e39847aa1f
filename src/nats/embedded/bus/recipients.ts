/** Finds the connections behind the subjects that stored messages are sent to. */
import type { Audience } from "../../../ports/message_bus.ts";
import type { Account } from "../delivery/mod.ts";
import type { Consumer, Outbox, Recipients } from "../output/mod.ts";

export function recipientsOf(audience: Audience, account: Account): Recipients {
  const next = (): Outbox[] => audience.nextSubject === undefined ? [] : outboxesOf(audience.nextSubject, account);
  return { next, all: () => audience.subjects?.().flatMap((subject) => outboxesOf(subject, account)) ?? next() };
}

/** Returns the connections to other servers that a single reply waits for while `mustWait`. They would have to drop it. */
export function peersOf({ nextSubject: subject }: Audience, account: Account, mustWait: () => boolean): Recipients {
  const all = (): Outbox[] => {
    if (subject === undefined || !mustWait()) return [];
    return account.cache.find(subject, 0, subject.length).remotes
      .flatMap(({ route }) => hasOutbox(route) ? [route.outbox] : []);
  };
  return { next: all, all };
}

/** Any member of a queue group may get the next message. */
function outboxesOf(subject: Uint8Array, account: Account): Outbox[] {
  const matches = account.cache.find(subject, 0, subject.length);
  const outboxes: Outbox[] = [];
  for (const { locals, remotes } of [matches, ...matches.groups]) {
    for (const { target } of locals) if (hasOutbox(target)) outboxes.push(target.outbox);
    for (const { route } of remotes) if (hasOutbox(route)) outboxes.push(route.outbox);
  }
  return outboxes;
}

function hasOutbox(recipient: object): recipient is Pick<Consumer, "outbox"> {
  return "outbox" in recipient;
}
