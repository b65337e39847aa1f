/** Priority groups: chooses which pull request of a consumer gets the next message. */
import { MILLISECOND, type Priorities } from "../../../protocol/jetstream/mod.ts";
import type { Millis, Nanos } from "../../../protocol/units.ts";
import type { PullRequest } from "./pull_requests.ts";

/** The consumer's backlog. */
export interface Load {
  /** Messages that wait for delivery or redelivery. */
  readonly waiting: number;
  /** Messages that are delivered and not acknowledged. */
  readonly unacknowledged: number;
}

/** The pinned client, which gets all messages. */
export interface Pin {
  readonly id: string;
  readonly since: Nanos;
}

/** A client was pinned or unpinned. */
export type PinChange = { readonly pinned_id: string } | { readonly reason: "admin" | "timeout" };

export class PriorityGroup {
  readonly #priorities: () => Priorities;
  readonly #changed: (change: PinChange) => void;
  #pin: Pin | undefined;
  /** When the pin expires unless the pinned client is active again. */
  until: Millis = Infinity;

  constructor(priorities: () => Priorities, changed: (change: PinChange) => void) {
    this.#priorities = priorities;
    this.#changed = changed;
  }

  get areThere(): boolean {
    return this.#priorities().priority_policy !== undefined;
  }

  get pin(): Pin | undefined {
    return this.isPinning ? this.#pin : undefined;
  }

  /** Returns the status that refuses a pull request, if any. A request of the pinned client renews the pin. */
  refusalOf({ priorityOptions }: PullRequest, now: Millis): string | undefined {
    if (!this.isPinning || priorityOptions === undefined || priorityOptions.id === "") return undefined;
    if (this.#pin === undefined) return WRONG_PIN;
    if (this.#pin.id !== priorityOptions.id) return "423 Nats-Pin-Id mismatch";
    this.#renewPin(now);
    return undefined;
  }

  /** Whether the request may have a message now. */
  admits({ priorityOptions }: PullRequest, { waiting, unacknowledged }: Load): boolean {
    if (priorityOptions === undefined) return !this.areThere;
    if (this.isPinning) return priorityOptions.id === (this.#pin?.id ?? "");
    const { minPending, minAckPending } = priorityOptions;
    if (minPending === 0 && minAckPending === 0) return true;
    return (minPending > 0 && waiting >= minPending) || (minAckPending > 0 && unacknowledged >= minAckPending);
  }

  /** Whether the request carries the id of a pin that has been removed. */
  hasFormerPin({ priorityOptions }: PullRequest): boolean {
    const id = priorityOptions?.id ?? "";
    return this.isPinning && id !== "" && id !== this.#pin?.id;
  }

  /** Returns how many messages the requests may receive in total. */
  wanted(requests: readonly PullRequest[], load: Load): number {
    const admitted = requests.filter((request) => this.admits(request, load));
    // The request that gets the first message is pinned, and gets the rest too.
    if (this.isPinning && this.#pin === undefined) return admitted[0]?.left ?? 0;
    return admitted.reduce((sum, { left, priorityOptions }) => {
      const isByWaiting = priorityOptions!.minPending > 0 &&
        !(priorityOptions!.minAckPending > 0 && load.unacknowledged >= priorityOptions!.minAckPending);
      return sum + (isByWaiting ? Math.min(left, load.waiting - priorityOptions!.minPending + 1) : left);
    }, 0);
  }

  /** Returns the request that gets the next message, if any is eligible. */
  choose(requests: readonly PullRequest[], load: Load): PullRequest | undefined {
    const hasNumbers = this.#priorities().priority_policy === "prioritized";
    let chosen: PullRequest | undefined;
    for (const request of requests) {
      if (!this.admits(request, load)) continue;
      if (!hasNumbers) return request;
      if (chosen === undefined || request.priorityOptions!.priority < chosen.priorityOptions!.priority) {
        chosen = request;
      }
    }
    return chosen;
  }

  /** Records a delivery. Under `pinned_client` it renews the pin, or pins the request's client with `id`. */
  served(request: PullRequest, id: string, since: Nanos, now: Millis): void {
    if (!this.isPinning) return;
    if (this.#pin === undefined) {
      this.#pin = { id, since };
      request.priorityOptions = { ...request.priorityOptions!, id };
      this.#changed({ pinned_id: id });
    }
    this.#renewPin(now);
  }

  /** Removes the pin, and returns its id. */
  unpin(reason: "admin" | "timeout"): string | undefined {
    const id = this.#pin?.id;
    this.#pin = undefined;
    this.until = Infinity;
    if (id !== undefined) this.#changed({ reason });
    return id;
  }

  /** Whether the priority policy is `pinned_client`. */
  get isPinning(): boolean {
    return this.#priorities().priority_policy === "pinned_client";
  }

  #renewPin(now: Millis): void {
    this.until = now + (this.#priorities().priority_timeout ?? 0) / MILLISECOND;
  }
}

export const WRONG_PIN = "423 Nats-Wrong-Pin-Id";
