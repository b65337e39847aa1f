/** Encrypts data outside the store, such as the Raft log. */
export interface Seal {
  seal(bytes: Uint8Array): Uint8Array;
  /** Throws when the bytes were not sealed with this key, or changed since. */
  open(sealed: Uint8Array): Uint8Array;
  /** As {@link open}, for data that a Go server encrypted in its Raft log. */
  openGo?(sealed: Uint8Array): Uint8Array;
}
