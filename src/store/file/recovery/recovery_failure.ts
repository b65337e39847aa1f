/** Recovery errors for the operator: the problem, the file and the remedy. */
import { FileFailed } from "../../../ports/files.ts";
import { StoreFailed } from "../../../ports/store.ts";
import { Unreadable } from "./record_recovery.ts";

export class RecoveryFailed extends StoreFailed {
  /** `problem`: the message without the remedy, which only applies to a standalone server. */
  constructor(code: StoreFailed["code"], readonly problem: string, remedy: string, options: { cause: unknown }) {
    super(code, remedy === "" ? problem : `${problem}. ${remedy}`, options);
  }
}

/**
 * Returns the error of a failed recovery: `corrupt` for bad data, `io` for a disk failure. `remedy` is a sentence of
 * advice for corruption of this file, used unless the error has its own.
 */
export function recoveryFailure(
  prefix: string | ((problem: string) => string),
  error: unknown,
  remedy = "",
): RecoveryFailed {
  const problem = (error instanceof Error ? error.message : String(error)) + placeOf(error);
  const text = typeof prefix === "string" ? `${prefix}: ${problem}` : prefix(problem);
  if (error instanceof FileFailed) return new RecoveryFailed("io", text, "", { cause: error });
  const better = error instanceof Unreadable ? error.remedy : undefined;
  return new RecoveryFailed("corrupt", text, better ?? remedy, { cause: error });
}

/** Returns the error text with file and offset but no remedy, for a node that can fetch the data from its peers. */
export function corruptionText(refusal: StoreFailed): string {
  return refusal instanceof RecoveryFailed ? refusal.problem : refusal.message + placeOf(refusal);
}

/** File and offset, which the innermost cause names. */
function placeOf(error: unknown): string {
  let cause = error;
  while (cause instanceof Error) cause = cause.cause;
  return typeof cause === "string" ? ` (${cause})` : "";
}
