/** A failed step of a copy. `again`: a retry may succeed. `impossible`: it will not, and the message says why. */
export class CopyFailed extends Error {
  override readonly name = "CopyFailed";
  constructor(readonly code: "again" | "impossible", message: string, options?: { cause?: unknown }) {
    super(message, options);
  }
}
