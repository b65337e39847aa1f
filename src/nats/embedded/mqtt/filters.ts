/** SUBSCRIBE and UNSUBSCRIBE of one connection. The client's list of subscriptions serves monitoring only. */
import { byteTextOf } from "../../../protocol/bytes/byte_text.ts";
import {
  encodeSuback,
  encodeUnsuback,
  isFailure,
  parseFilter,
  Reason,
  type SubscribePacket,
  type SubscriptionRequest,
  type UnsubscribePacket,
} from "../../../protocol/mqtt/mod.ts";
import { NatsSubscription, sidKey } from "../subjects/mod.ts";
import { type Established, explained } from "./established.ts";
import { deniedIn, filterRefusal } from "./rights.ts";

export class Filters {
  readonly #shared: Established;
  /** The filters of the shared subscriptions. */
  #groups: Set<string> | undefined;

  constructor(shared: Established) {
    this.#shared = shared;
  }

  /** The connection continues a session that has these subscriptions. */
  resumed(filters: readonly string[]): void {
    for (const filter of filters) this.#add(filter);
    this.restrictGroups();
  }

  /** Tells the broker which messages of shared subscriptions the present user may not receive. */
  restrictGroups(): void {
    const { client, requests } = this.#shared;
    const groups = [...this.#groups ?? []].map((filter) => ({ filter, denied: deniedIn(client, filter) ?? [] }));
    if (groups.length > 0) requests.request({ kind: "restrict", groups }, () => {});
  }

  subscribe({ id, subscriptions: wanted }: SubscribePacket): void {
    const { client, requests, terms, terms: { version, isBridge }, port: { options } } = this.#shared;
    const subscriptions: SubscriptionRequest[] = [];
    const refusals = wanted.map((each) => {
      const refusal = filterRefusal(client, each.filter);
      const qos = each.qos === 2 && options.downgradesQos2 ? 1 : each.qos;
      const asked = isBridge ? { ...each, noLocal: true, retainAsPublished: true } : each;
      if (refusal === undefined) subscriptions.push({ ...asked, qos, denied: deniedIn(client, each.filter) });
      else client.report(refusal);
      return refusal?.reason;
    });
    const { limits, claimedSubscriptionLimit } = client;
    const limit = Math.min(options.maxSubscriptions, limits.maxSubscriptions || Infinity, claimedSubscriptionLimit);
    requests.request({ kind: "subscribe", subscriptions, limit }, ({ reasons, text }) => {
      if (text !== undefined) client.report({ reason: Reason.quotaExceeded, text });
      subscriptions.forEach(({ filter }, i) => isFailure(reasons[i] ?? Reason.unspecified) || this.#add(filter));
      let next = 0;
      const all = refusals.map((own) => own ?? reasons[next++] ?? Reason.unspecified);
      client.write(explained(terms, text, (text) => encodeSuback(version, id, all, text)));
    });
  }

  unsubscribe({ id, filters }: UnsubscribePacket): void {
    const { client, requests, terms: { version } } = this.#shared;
    requests.request({ kind: "unsubscribe", filters }, ({ reasons }) => {
      for (const filter of filters) {
        client.subscriptions.delete(sidKey(byteTextOf(filter)));
        this.#groups?.delete(filter);
      }
      client.write(encodeUnsuback(version, id, reasons));
    });
  }

  #add(filter: string): void {
    const { client } = this.#shared;
    const parsed = parseFilter(filter);
    if (parsed === undefined) return;
    const [sid, queue] = [byteTextOf(filter), parsed.group === "" ? undefined : byteTextOf(parsed.group)];
    client.subscriptions.set(sidKey(sid), new NatsSubscription(client, byteTextOf(parsed.pattern), queue, sid));
    if (queue !== undefined) (this.#groups ??= new Set()).add(filter);
  }
}
