/** A step of a copy that did not work. `again`: it may the next time; `impossible`: it will not, the message says why. */
export class CopyFailed extends Error {
  override readonly name = "CopyFailed";
  constructor(readonly code: "again" | "impossible", message: string, options?: { cause?: unknown }) {
    super(message, options);
  }
}
