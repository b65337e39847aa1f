/** Finds the streams of this server that a message reaches, in its account and through imports. */
import type { ReachedStream, StreamWatch } from "../../../ports/mqtt.ts";
import { bytesOf, byteTextIn } from "../../../protocol/bytes/byte_text.ts";
import { BusSubscription } from "../bus/bus_subscription.ts";
import type { Account, Guard, Interested } from "../delivery/mod.ts";
import { ServiceImport, StreamImporter } from "../imports/mod.ts";
import { InProcessBus } from "../bus/in_process_bus.ts";
import type { Message } from "../messages/message.ts";
import type { NatsSubscription } from "../subjects/mod.ts";

/** Returns the streams that a message in the account may reach, also through imports. Nothing is delivered. */
export function reachedStreams(
  account: Account,
  subject: Uint8Array,
  passed: readonly ServiceImport[] = [],
): ReachedStream[] {
  const found: ReachedStream[] = [];
  for (const subscription of account.cache.find(subject, 0, subject.length).locals) {
    const { target } = subscription;
    if (target instanceof ServiceImport && !passed.includes(target)) {
      const { exporter, subjects } = target.destinationsOf(subscription, byteTextIn(subject));
      for (const each of subjects) found.push(...reachedStreams(exporter, bytesOf(each), [...passed, target]));
    } else {
      const stream = streamOf(subscription, passed.length > 0);
      if (stream !== undefined) found.push(stream);
    }
  }
  return found;
}

/** A message in one of the accounts that it has reached, and its recipients there besides the service imports. */
export interface Arrival {
  readonly account: string;
  readonly recipients: Interested;
  readonly message: Message;
}

/** Returns a guard that applies `inner`, and then the watch to the messages of `origin`. It adds them to `arrivals`. */
export function watchingGuard(
  origin: object,
  watch: StreamWatch,
  inner: Guard | undefined,
  arrivals?: Arrival[],
): Guard {
  return {
    narrow(account, matched, message, from) {
      const all = inner?.narrow(account, matched, message, from) ?? matched;
      if (message.origin !== origin) return all;
      arrivals?.push({ account, message, recipients: { ...all, locals: all.locals.filter(isNoServiceImport) } });
      const locals = all.locals.filter((subscription) => {
        const stream = streamOf(subscription, message.crossed);
        if (stream !== undefined) return watch.admits(stream, message.replyText);
        return watch.audience !== "streams" || !isNoServiceImport(subscription);
      });
      return watch.audience === "all" ? { ...all, locals } : { ...all, locals, remotes: [], groups: [] };
    },
  };
}

function isNoServiceImport({ target }: NatsSubscription): boolean {
  return !(target instanceof ServiceImport);
}

/** A stream import leaves out the messages that have crossed a service import. */
function streamOf(subscription: NatsSubscription, hasCrossed: boolean): ReachedStream | undefined {
  const { target } = subscription;
  const importer = target instanceof StreamImporter && !hasCrossed ? target : undefined;
  const interest = importer?.interest ?? subscription;
  if (!(interest instanceof BusSubscription && interest.target instanceof InProcessBus)) return undefined;
  const [account, stream] = [interest.target.accountName, interest.stream?.()];
  if (stream === undefined) return undefined;
  const isImported = hasCrossed || importer !== undefined;
  return { account, stream, isImported, isUninvited: importer?.isUninvited === true };
}
