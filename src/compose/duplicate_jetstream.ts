/** Detects that several servers which are not one cluster serve JetStream in the same account, across routes. */
import type { Clock } from "../ports/clock.ts";
import type { MessageBus } from "../ports/message_bus.ts";
import type { Millis } from "../protocol/units.ts";

const ACCOUNT_INFO = new TextEncoder().encode("$JS.API.INFO");
/** The wait after a change of routes, so that subscriptions have propagated; also the wait for replies. */
const SETTLE_TIME: Millis = 1_000;

export interface DuplicateWatchOptions {
  /** A connection of its own: the watch takes its topology listener. */
  readonly bus: MessageBus;
  readonly clock: Clock;
  readonly inbox: string;
  /** Called when the number of other JetStream servers changes. */
  readonly onChange: (others: number) => void;
}

/** Counts the replies to one API request, now and after every change of routes. Returns a function that stops it. */
export function watchForDuplicateJetStream({ bus, clock, inbox, onChange }: DuplicateWatchOptions): () => void {
  let replies = 0;
  let others = 0;
  let cancel = () => {};
  const subscription = bus.subscribe(inbox, ({ noResponders }) => void (replies += noResponders ? 0 : 1));
  const after = (step: () => void) => {
    cancel();
    cancel = clock.wakeAt(clock.now() + SETTLE_TIME, step);
  };
  const count = () => {
    const found = Math.max(0, replies - 1);
    if (found !== others) onChange(others = found);
  };
  const probe = () => {
    replies = 0;
    bus.publishRequest(ACCOUNT_INFO, new TextEncoder().encode(inbox), new Uint8Array(0));
    after(count);
  };
  bus.onTopology?.(() => after(probe));
  after(probe);
  return () => {
    bus.onTopology?.(() => {});
    cancel();
    subscription.unsubscribe();
  };
}

/** The error for the log and the status page. */
export function duplicateJetStreamText(others: number): string {
  return `JetStream is also served by ${others === 1 ? "another server" : `${others} other servers`} on this ` +
    "server's routes, and they are not one cluster: each of them stores, acknowledges and delivers the same message. " +
    'To form a cluster, give each a "server_name", the same cluster "name" and "routes" to the others, and remove ' +
    '"store" and "id" from the streaming options; otherwise enable JetStream on one server only';
}
