/** Encrypts data outside the store, such as the Raft log. */
export interface Seal {
  seal(bytes: Uint8Array): Uint8Array;
  /** Throws when the bytes were not sealed with this key, or changed since. */
  open(sealed: Uint8Array): Uint8Array;
  /** As {@link seal}, for large data. It yields after each `step` bytes, and other data may be sealed meanwhile. */
  sealInSteps?(bytes: Uint8Array, step: number): Generator<void, Uint8Array, void>;
  /** As {@link open}, in steps. It overwrites `sealed`, and returns a view of it. */
  openInSteps?(sealed: Uint8Array, step: number): Generator<void, Uint8Array, void>;
  /** As {@link open}, for data that a Go server encrypted in its Raft log. */
  openGo?(sealed: Uint8Array): Uint8Array;
}
