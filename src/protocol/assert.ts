/** Assertions. A violated invariant ends the process, because continuing with a wrong state would do more harm. */

/** An invariant was violated. */
export class Bug extends Error {
  override readonly name = "Bug";
}

/** Throws {@link Bug} unless `condition` holds. */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new Bug(message);
}

/** Returns `value`, and throws {@link Bug} if there is none. `what` names it. */
export function required<T>(value: T | undefined, what: string): T {
  if (value === undefined) throw new Bug(`${what} is missing`);
  return value;
}
