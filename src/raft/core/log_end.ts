/** The end of a log, by which Raft compares logs. */
export interface LogEnd {
  /** The index of the last entry. */
  readonly index: number;
  readonly term: number;
}

/** Whether a log that ends with `one` contains every entry that may be committed in a log that ends with `other`. */
export function isUpToDate(one: LogEnd, other: LogEnd): boolean {
  return one.term > other.term || (one.term === other.term && one.index >= other.index);
}
