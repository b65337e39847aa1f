/**
 * The buffers that share what the lasting holders leave of the pool, by the rule of `memory_rule.ts`. Each is one holder for
 * all accounts. A buffer whose bytes are copied or leave much garbage has a low multiple, so it leaves that memory free.
 */
import { assert } from "./assert.ts";
import { chargeOf, type Terms, thresholdOf } from "./memory_rule.ts";

const MB = 1024 * 1024;

export interface BufferTerms extends Pick<Terms, "timesFree"> {
  /** Its minimum, as a share of the pool. */
  readonly minimumShare: number;
  /** What its owner does at the threshold: it makes the source wait, drops its oldest part, or refuses the addition. */
  readonly action: "wait" | "evict" | "refuse";
  /** More would only add latency. */
  readonly maximum?: number;
}

export const BUFFERS = {
  /** Output for clients. */
  output: { minimumShare: 1 / 128, timesFree: 2, action: "wait" },
  /** Output for routes and leaf connections. */
  peerOutput: { minimumShare: 1 / 128, timesFree: 5, action: "refuse" },
  /** Incomplete large messages. */
  frames: { minimumShare: 1 / 512, timesFree: 1 / 5, action: "wait" },
  /** Publishes that await their commit. Those from other servers cannot wait, and are refused. */
  publishes: { minimumShare: 1 / 64, timesFree: 1, action: "wait", maximum: 256 * MB },
  /** The publishes that a follower would propose after a failover. */
  keptPublishes: { minimumShare: 1 / 512, timesFree: 1 / 4, action: "evict" },
  /** Open atomic batches. */
  batches: { minimumShare: 1 / 512, timesFree: 1 / 2, action: "refuse" },
  /** What mirrors and sources have received and not yet stored. */
  copies: { minimumShare: 1 / 512, timesFree: 1 / 3, action: "wait" },
  /** JetStream API requests in flight. */
  requests: { minimumShare: 1 / 512, timesFree: 1 / 7, action: "wait" },
  /** Requests across accounts that await replies. */
  awaitedReplies: { minimumShare: 1 / 512, timesFree: 1 / 3, action: "evict" },
  /** Subject caches, and the other requests that a follower keeps. */
  caches: { minimumShare: 1 / 512, timesFree: 1 / 2, action: "evict" },
  /** Unacknowledged MQTT deliveries. */
  mqttDeliveries: { minimumShare: 1 / 512, timesFree: 1 / 7, action: "wait" },
  /** The copies of those that `ack_wait` repeats. */
  mqttRepeats: { minimumShare: 1 / 512, timesFree: 1 / 7, action: "refuse" },
  /** Messages from NATS that await their turn in the MQTT broker. */
  mqttPublishes: { minimumShare: 1 / 512, timesFree: 1 / 3, action: "refuse", maximum: 32 * MB },
} as const satisfies Record<string, BufferTerms>;

export type BufferName = keyof typeof BUFFERS;

/** What the owner of a buffer sees of the ledger. */
export interface BufferMemory {
  readonly bytes: number;
  /** The threshold. It falls as other holders grow, and does not depend on {@link bytes}. */
  readonly limit: number;
  /** Records that the buffer has grown, or, if `bytes` is negative, shrunk. */
  add(bytes: number): void;
}

/** The totals that all buffers of a server share. */
export interface BufferLedger {
  readonly pool: number;
  /** What the lasting holders leave of the pool. */
  readonly roomForBuffers: number;
}

/** Returns an entry for each row of {@link BUFFERS}. */
export function openBuffers(ledger: BufferLedger): Readonly<Record<BufferName, BufferMemory>> {
  const total = { charged: 0 };
  const entries = Object.entries(BUFFERS).map(([name, terms]) => [name, new Entry(terms, ledger, total)]);
  return Object.fromEntries(entries);
}

/** Returns a buffer that is in no ledger, for an owner whose limit is not a matter of memory. */
export function fixedBuffer(limit: number): BufferMemory {
  const buffer = { bytes: 0, limit, add: (bytes: number) => void (buffer.bytes += bytes) };
  return buffer;
}

class Entry implements BufferMemory {
  bytes = 0;
  readonly #terms: Terms;
  readonly #maximum: number;
  readonly #ledger: BufferLedger;
  readonly #total: { charged: number };

  constructor(
    { minimumShare, timesFree, maximum = Infinity }: BufferTerms,
    ledger: BufferLedger,
    total: { charged: number },
  ) {
    const minimum = ledger.pool === Infinity ? 0 : Math.floor(minimumShare * ledger.pool);
    this.#terms = { minimum, timesFree };
    this.#maximum = maximum;
    this.#ledger = ledger;
    this.#total = total;
    total.charged += minimum;
  }

  get limit(): number {
    const { pool, roomForBuffers } = this.#ledger;
    const threshold = thresholdOf(this.#terms, this.bytes, roomForBuffers - this.#total.charged, pool);
    return Math.min(this.#maximum, Math.floor(threshold));
  }

  add(bytes: number): void {
    const before = chargeOf(this.#terms, this.bytes);
    this.bytes += bytes;
    assert(this.bytes >= 0, "a buffer releases no more memory than it has taken");
    this.#total.charged += chargeOf(this.#terms, this.bytes) - before;
  }
}
