/** Pure work that can be long. Its caller runs it at once, or pauses between its steps. */

/** Yields after each step. */
export type Steps<Result = void> = Generator<void, Result, void>;

/** Cheap items that make up one step. */
const ITEMS_PER_STEP = 256;

/** Divides nested loops into steps: they share one budget. */
export class StepBudget {
  #spent = 0;

  /** Counts cheap items, and returns whether they complete a step. */
  spend(items = 1): boolean {
    if ((this.#spent += items) < ITEMS_PER_STEP) return false;
    this.#spent = 0;
    return true;
  }
}

export function runAtOnce<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}

/** A text of this many characters counts as one more item. */
const CHARACTERS_PER_ITEM = 32;

/** Visits the items in order, and returns the first result that is not `undefined`. A short list takes one step. */
export function* findInSteps<Item, Result>(
  items: Iterable<Item>,
  visit: (item: Item) => Result | undefined,
): Steps<Result | undefined> {
  const budget = new StepBudget();
  for (const item of items) {
    if (budget.spend(1 + (typeof item === "string" ? Math.floor(item.length / CHARACTERS_PER_ITEM) : 0))) yield;
    const result = visit(item);
    if (result !== undefined) return result;
  }
  return undefined;
}
