/** The few connections that a port takes although the memory budget has no room for them. */
import type { Address } from "../../../ports/network.ts";

export const RESERVED_MAX = 4, EXPLAINED_MAX = 4;

/**
 * - `reserved`: a peer on this machine is served, so that an operator can free memory.
 * - `explained`: the peer is refused after a TLS handshake, because it would not read an error in plain text.
 */
export type Place = "reserved" | "explained";

export class BeyondBudget {
  readonly #free: Record<Place, number> = { reserved: RESERVED_MAX, explained: EXPLAINED_MAX };

  /** Returns `undefined` if the peer must be refused at once. The caller must {@link release} any other result. */
  take({ host }: Address, startsTls: boolean): Place | undefined {
    const place = isLoopback(host) && this.#free.reserved > 0
      ? "reserved"
      : startsTls && this.#free.explained > 0
      ? "explained"
      : undefined;
    if (place !== undefined) this.#free[place]--;
    return place;
  }

  release(place: Place): void {
    this.#free[place]++;
  }
}

function isLoopback(host: string): boolean {
  return host === "::1" || /^(::ffff:)?127\./.test(host);
}
