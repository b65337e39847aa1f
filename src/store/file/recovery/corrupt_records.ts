/** Collects the corrupt records of a file during recovery, then has the file rewritten with only the valid ones. */
import type { Loss } from "../../../ports/store.ts";
import type { Offset } from "../../../protocol/units.ts";
import type { FileContext } from "../context.ts";
import type { FileHandle } from "../disk/mod.ts";
import { VERSION_SIZE } from "../format/mod.ts";
import { Unreadable } from "./record_recovery.ts";

/** The suffix of the saved copy of a corrupt file. */
const QUARANTINE_SUFFIX = ".damaged";

export class CorruptRecords {
  readonly #handle: FileHandle;
  readonly #context: FileContext;
  /** The first problem, and the number of problems. */
  #first = "";
  #count = 0;

  constructor(handle: FileHandle, context: FileContext) {
    this.#handle = handle;
    this.#context = context;
  }

  /** Throws Unreadable on a cluster node, which needs nothing from the file and recreates it. */
  readonly passOver = (from: Offset, _to: Offset, problem: string): void => {
    const place = `offset ${from}`;
    if (this.#context.options.replicated) {
      throw new Unreadable(problem, { cause: `file "${this.#handle.path}", ${place}` });
    }
    if (this.#count++ === 0) this.#first = `${place}: ${problem}`;
  };

  /**
   * If any record was corrupt, saves a copy of the file, calls `rewrite` and returns the loss. Throws the ports'
   * errors.
   */
  repair(rewrite: () => void, what: string): readonly Loss[] {
    if (this.#count === 0) return [];
    const { options: { sync }, openFiles } = this.#context;
    const { path, file } = this.#handle;
    const content = new Uint8Array(file.size() - VERSION_SIZE);
    file.readAt(content, VERSION_SIZE);
    openFiles.create(path + QUARANTINE_SUFFIX, sync, content);
    rewrite();
    const more = this.#count === 1 ? "" : `, and ${this.#count - 1} more`;
    const kept = `the corrupt file is kept as "${path}${QUARANTINE_SUFFIX}"`;
    return [{ problem: `file "${path}" was corrupt at ${this.#first}${more}: ${what}; ${kept}` }];
  }
}
