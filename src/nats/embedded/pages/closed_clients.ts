/** The recently closed connections, for monitoring. The oldest are evicted first. */
import type { ByteText } from "../../../protocol/bytes/byte_text.ts";
import type { ConnectionView, SubscriptionFacts } from "./connection_view.ts";

/** Connections are evicted early if their texts are longer than this on average, as with many subscriptions. */
const AVERAGE_LENGTH_MAX = 512;
const TOTAL_LENGTH_MIN = 1024 * 1024;

/** A connection in one string, which takes a third of the memory of its objects. */
export class ClosedClient {
  readonly id: number;
  readonly text: string;

  constructor(view: ConnectionView) {
    const subscriptions = view.subscriptions()
      .map(({ subject, queue, sid, delivered, max }) => [subject, queue, sid, delivered, max]);
    this.id = view.id;
    this.text = JSON.stringify([subscriptions, TIMES.map((key) => String(view[key])), PLAIN.map((key) => view[key])]);
  }

  get view(): ConnectionView {
    const [subscriptions, times, plain] = JSON.parse(this.text) as [StoredSubscription[], string[], unknown[]];
    const view = { id: this.id, subscriptions: () => subscriptions.map(factsOf) };
    TIMES.forEach((key, i) => Reflect.set(view, key, BigInt(times[i]!)));
    PLAIN.forEach((key, i) => Reflect.set(view, key, plain[i]));
    return view as typeof view & Pick<ConnectionView, (typeof TIMES | typeof PLAIN)[number]>;
  }
}

const TIMES = ["started", "lastActivity", "stopped"] as const;
// deno-fmt-ignore
const PLAIN = [
  "ip", "port", "type", "reason", "roundTrip", "pending", "inMessages", "outMessages", "inBytes", "outBytes",
  "subscriptionCount", "name", "lang", "version", "user", "account", "jwt", "tlsVersion", "tlsCipher", "mqttClientId",
] as const;

type StoredSubscription = [subject: ByteText, queue: ByteText | null, sid: ByteText, delivered: number, max: number];

function factsOf([subject, queue, sid, delivered, max]: StoredSubscription): SubscriptionFacts {
  return { subject, queue: queue ?? undefined, sid, delivered, max };
}

export class ClosedClients {
  readonly #clients: ClosedClient[] = [];
  #length = 0;
  #total = 0;

  /** The number closed since the start, including evicted ones. */
  get total(): number {
    return this.#total;
  }

  /** Adds a connection, keeping at most `limit`. */
  add(view: ConnectionView, limit: number): void {
    this.#total++;
    if (limit <= 0) return;
    const client = new ClosedClient(view);
    this.#clients.push(client);
    this.#length += client.text.length;
    const lengthMax = Math.max(limit * AVERAGE_LENGTH_MAX, TOTAL_LENGTH_MIN);
    while (this.#clients.length > limit || this.#length > lengthMax) this.#length -= this.#clients.shift()!.text.length;
  }

  /** Returns the kept connections, oldest first. */
  list(): readonly ClosedClient[] {
    return this.#clients;
  }
}
