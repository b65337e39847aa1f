/** Assertions that stay on in production: a bug ends the process instead of spreading. */

/** An invariant of the core was violated. */
export class RaftBug extends Error {
  override readonly name = "RaftBug";
}

/** Throws {@link RaftBug} unless `condition` holds. */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new RaftBug(message);
}
