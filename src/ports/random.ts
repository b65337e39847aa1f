/** The source of randomness. It is injected, so that one seed replays a whole simulation. */
export interface Random {
  /** Returns an integer from 0 up to, not including, `bound` (1 to 2^32). */
  below(bound: number): number;
  /** Fills `bytes`; in production from the operating system's secure source. */
  fill(bytes: Uint8Array): void;
}
