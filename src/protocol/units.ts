/** The units that the whole server uses, and the conversions between them. */

/** A message's place in its channel: 1 for the first ever stored. 0 means "none". A safe integer, see {@link sequence}. */
export type Sequence = number;

/** A duration or a monotonic instant in milliseconds; may have a fraction. */
export type Millis = number;

/** Wall-clock nanoseconds since 1970 UTC, as in stored messages. */
export type Nanos = bigint;

/** A byte position in a file or buffer. */
export type Offset = number;

/** The nanoseconds of `millis`, whose fraction below a nanosecond is dropped. */
export function nanosFromMillis(millis: Millis): Nanos {
  const whole = Math.trunc(millis);
  return BigInt(whole) * 1_000_000n + BigInt(Math.trunc((millis - whole) * 1e6));
}

/** The milliseconds of `nanos`; exact to a microsecond for the next two centuries. */
export function millisFromNanos(nanos: Nanos): Millis {
  return Number(nanos / 1_000n) / 1_000;
}

/**
 * Combines two 32-bit halves. A small result stays a small integer (Smi) in V8; `low + high * 2 ** 32` would be a
 * float, which slows down all code that stores it.
 */
export function fromHalves(low: number, high: number): number {
  return high === 0 ? low : low + high * 0x1_0000_0000;
}

/** Asserts that `value` is usable as a sequence: a whole number from 0 to 2^53 - 1. */
export function sequence(value: number): Sequence {
  if (!Number.isSafeInteger(value) || value < 0) throw new RangeError(`sequence ${value} is not a safe whole number`);
  return value;
}

/** A value or a promise of it. Fast implementations return the value directly. */
export type Awaitable<T> = T | Promise<T>;

/** Whether an {@link Awaitable} is a promise. */
export function isLater<T>(value: Awaitable<T>): value is Promise<T> {
  return value instanceof Promise;
}

/** Passes the value to `next`, synchronously unless it is a promise. */
export function andThen<T, U>(value: Awaitable<T>, next: (value: T) => Awaitable<U>): Awaitable<U> {
  return isLater(value) ? value.then(next) : next(value);
}

/**
 * Returns the promise, for a caller that awaits it only after further steps. If one of those throws, the caller reports that
 * error, and the promise's rejection must not end the process as an unhandled one.
 */
export function handled<T>(promise: Promise<T>): Promise<T> {
  promise.catch(() => {});
  return promise;
}
