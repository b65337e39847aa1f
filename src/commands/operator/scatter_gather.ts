/** Sends an admin command and collects replies, retrying until there are enough. Admin commands are idempotent. */
import type { PermissionErrors } from "./permission_errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Inbound, MessageBus } from "../../ports/message_bus.ts";
import type { ReplyHead } from "../../protocol/administration.ts";
import type { Millis } from "../../protocol/units.ts";
import type { Responders } from "./responders.ts";

/** The default time before a retry. */
const REPLY_TIMEOUT: Millis = 4_000;
/** The time before a retry when there was no responder or no connection. */
const PAUSE: Millis = 250;
const LINE_END = 0x0a;
const encoder = new TextEncoder();

export interface ScatterGatherOptions {
  readonly bus: Pick<MessageBus, "subscribe" | "publishRequest">;
  readonly clock: Clock;
  /** A private reply subject. */
  readonly inbox: string;
  /** The time before a retry. */
  readonly timeout?: Millis | undefined;
  /** Returns the request for a retry, within the time that is left. */
  readonly renew?: ((wait: Millis) => Promise<Uint8Array>) | undefined;
  /** `denied` is called if NATS denies the request. */
  readonly denials: Pick<PermissionErrors, "denied">;
}

export class ScatterGather {
  readonly #options: ScatterGatherOptions;
  readonly #responders: Responders;
  /** The replies to each attempt. Late replies count too. */
  readonly #rounds: Round[] = [];
  #askAt: Millis;
  #wake = () => {};

  constructor(options: ScatterGatherOptions, responders: Responders) {
    this.#options = options;
    this.#responders = responders;
    this.#askAt = options.clock.now();
  }

  /** Resolves when enough servers have replied, or after `wait` without a responder. */
  async run(subject: string, request: Uint8Array, wait: Millis): Promise<void> {
    const { bus, clock, inbox, denials, timeout = REPLY_TIMEOUT } = this.#options;
    const end = clock.now() + wait;
    const subscription = bus.subscribe(`${inbox}.*`, (message) => this.#hear(message));
    let isDenied = false;
    denials.denied = () => {
      isDenied = true;
      this.#wake();
    };
    while (clock.now() < this.#responders.waitUntil && !isDenied) {
      if (clock.now() >= this.#askAt) {
        if (this.#rounds.length > 0 && clock.now() >= end) break;
        if (this.#rounds.length > 0 && this.#options.renew !== undefined) {
          const { denied } = denials;
          request = await this.#options.renew(end - clock.now()).finally(() => denials.denied = denied);
          if (clock.now() >= this.#responders.waitUntil) break;
        }
        const reply = encoder.encode(`${inbox}.${this.#rounds.length}`);
        this.#rounds.push(new Round());
        const isSent = bus.publishRequest(encoder.encode(subject), reply, request);
        this.#askAt = clock.now() + (isSent ? timeout : PAUSE);
      }
      await this.#news();
    }
    denials.denied = () => {};
    subscription.unsubscribe();
  }

  /** Resolves when a server has replied or a retry is due. */
  async #news(): Promise<void> {
    const { clock } = this.#options;
    let cancel = () => {};
    await new Promise<void>((resolve) => {
      this.#wake = resolve;
      cancel = clock.wakeAt(Math.min(this.#askAt, this.#responders.waitUntil), resolve);
    });
    cancel();
  }

  #hear({ buffer, subjectStart, subjectEnd, payloadStart, payloadEnd, noResponders }: Inbound): void {
    const { clock, inbox } = this.#options;
    if (noResponders) this.#askAt = clock.now() + PAUSE;
    else {
      const round = new TextDecoder().decode(buffer.subarray(subjectStart + inbox.length + 1, subjectEnd));
      const response = this.#rounds[Number(round)]?.add(buffer.subarray(payloadStart, payloadEnd));
      if (response === undefined) return;
      this.#responders.add(response, clock.now());
    }
    this.#wake();
  }
}

/** Reassembles multi-part replies. Lists are concatenated across parts. */
class Round {
  readonly #parts = new Map<string, ReplyHead[]>();

  /** Returns a server's complete reply when its last part arrives. */
  add(payload: Uint8Array): ReplyHead | undefined {
    let response: ReplyHead;
    const end = payload.indexOf(LINE_END);
    try {
      response = JSON.parse(new TextDecoder().decode(end < 0 ? payload : payload.subarray(0, end)));
      if (end >= 0) response = { ...response, bytes: payload.slice(end + 1) };
    } catch {
      return undefined;
    }
    if (typeof response?.server !== "string") return undefined;
    const parts = [...this.#parts.get(response.server) ?? [], response];
    this.#parts.set(response.server, parts);
    if (response.more === true || parts.some(({ part }, i) => part !== i)) return undefined;
    return parts.length === 1 ? response : { ...parts.reduce(joined), ...bytesOf(parts) };
  }
}

function bytesOf(parts: readonly ReplyHead[]): { readonly bytes?: Uint8Array } {
  if (parts[0]!.bytes === undefined) return {};
  const bytes = new Uint8Array(parts.reduce((sum, part) => sum + part.bytes!.length, 0));
  let at = 0;
  for (const part of parts) {
    bytes.set(part.bytes!, at);
    at += part.bytes!.length;
  }
  return { bytes };
}

function joined(before: ReplyHead, next: ReplyHead): ReplyHead {
  const lists = Object.entries(before).filter(([, value]) => Array.isArray(value)) as [string, unknown[]][];
  const all = lists.map(([name, list]) => [name, [...list, ...(next as unknown as Record<string, unknown[]>)[name]!]]);
  return { ...next, ...Object.fromEntries(all) };
}
