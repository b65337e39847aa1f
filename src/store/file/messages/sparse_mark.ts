/**
 * The file `.sparse`, which says that a channel was compacted. Sequences that are missing inside one of its slices were
 * then removed, not lost, and a slice that overlaps a later one was left over by a compaction.
 */
import { type FileContext, join } from "../context.ts";

const NAME = ".sparse";

export class SparseMark {
  isSet = false;
  readonly #directory: string;
  readonly #context: FileContext;

  constructor(directory: string, context: FileContext) {
    this.#directory = directory;
    this.#context = context;
  }

  /** `names`: the files in the channel's folder. */
  found(names: ReadonlySet<string>): void {
    this.isSet = names.has(NAME);
  }

  /** The mark is durable when this returns. Throws FileFailed. */
  set(): void {
    if (this.isSet) return;
    this.#context.openFiles.create(join(this.#directory, NAME), true);
    this.#context.ports.files.syncDirectory(this.#directory);
    this.isSet = true;
  }
}
