/**
 * The admission of the messages that the server itself writes to a stream: copies, scheduled messages, delete markers and
 * dead letters. Invariants:
 *
 * - Admitted bytes count against the storage limits until their commit has ended, so concurrent writers and clients cannot
 *   each take the same free space.
 * - Each stored message is republished once, like a client's.
 */
import { type ApiError, ApiErrors } from "../../protocol/jetstream/core.ts";
import type { Operation, Publish } from "../../protocol/operations/operations.ts";
import type { Outcome } from "../../protocol/operations/outcomes.ts";
import type { Channel, Stream } from "../../streaming/mod.ts";
import type { MemoryAdmission } from "../memory/mod.ts";

/** The most that one write is taken to add to an index. */
const INDEXED_MAX = 128 * 1024;

/** The rules of the account that owns a stream. */
export interface StreamRules {
  /** Returns why the storage limits do not admit `size` more bytes. */
  refusalToGrow(stream: Stream, size: number): ApiError | undefined;
  republish(publish: Publish, outcome: Outcome): void;
}

/** One commit of the server's own messages. */
export interface StreamWrite {
  /** Reserves space, or returns why there is none. A message that only replaces another needs no admission. */
  admit(channel: Channel, size: number): ApiError | undefined;
  /** Must follow a successful commit. */
  committed(operations: readonly Operation[], outcomes: readonly Outcome[]): void;
}

export class StreamWrites {
  /** Absent without JetStream. */
  rules: StreamRules | undefined;
  /** The sum of {@link reserved}. */
  reservedBytes = 0;
  readonly #reserved = new Map<string, number>();

  readonly #memory: MemoryAdmission;

  constructor(memory: MemoryAdmission) {
    this.#memory = memory;
  }

  /** The bytes that are admitted and not stored yet, by channel. */
  get reserved(): ReadonlyMap<string, number> {
    return this.#reserved;
  }

  /** Runs `act`. Its reservations end with it, however it ends. */
  async run<T>(act: (write: StreamWrite) => Promise<T>): Promise<T> {
    const own: (readonly [channel: string, size: number])[] = [];
    const release = () => own.splice(0).forEach(([channel, size]) => this.#reserve(channel, -size));
    const write: StreamWrite = {
      admit: ({ name, stream }, size) => {
        const refusal = stream &&
          (this.rules?.refusalToGrow(stream, size) ?? this.#refusalOfMemory(name, stream, size));
        if (refusal !== undefined) return refusal;
        own.push([name, size]);
        this.#reserve(name, size);
      },
      committed: (operations, outcomes) => {
        // The streams count these bytes now, and a republished message may be admitted at once.
        release();
        outcomes.forEach((outcome, i) => {
          const operation = operations[i];
          if (operation?.kind === "publish") this.rules?.republish(operation, outcome);
        });
      },
    };
    try {
      return await act(write);
    } finally {
      release();
    }
  }

  /** Commits messages that replace others, and so need no admission. */
  commit(
    operations: readonly Operation[],
    propose: (operations: readonly Operation[]) => Promise<readonly Outcome[]>,
  ): Promise<readonly Outcome[]> {
    return this.run(async (write) => {
      const outcomes = await propose(operations);
      write.committed(operations, outcomes);
      return outcomes;
    });
  }

  /** The subjects are unknown here, so the size stands for what the index gains. The next count corrects that. */
  #refusalOfMemory(name: string, stream: Stream, size: number): ApiError | undefined {
    const memory = this.#memory, { index } = stream;
    const bytes = memory.holdsMessages ? size : index === undefined ? 0 : Math.min(size, INDEXED_MAX);
    const description = memory.refusalToStore({ name, stream }, bytes);
    return description === undefined ? undefined : { ...ApiErrors.insufficientResources, description };
  }

  #reserve(channel: string, size: number): void {
    const total = (this.#reserved.get(channel) ?? 0) + size;
    if (total > 0) this.#reserved.set(channel, total);
    else this.#reserved.delete(channel);
    this.reservedBytes += size;
  }
}
