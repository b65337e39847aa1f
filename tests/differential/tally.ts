/** The result of a run of many histories. */

export interface Tally {
  /** The histories that differed in every run. */
  readonly failed: number;
  /** Those that differed and then agreed. Either server may have a race, so they count as neither passed nor failed. */
  readonly unsteady: number;
}

export function summaryOf(total: number, { failed, unsteady }: Tally): string {
  return `differential: ${total - failed - unsteady} passed, ${unsteady} unsteady, ${failed} failed`;
}
