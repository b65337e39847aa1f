/** The result of staging a publish: what its conditions let through, and how to roll that back. */
import type { ByteRun } from "../../protocol/bytes/bytes.ts";
import type { PackedMessages } from "../../protocol/operations/operations.ts";
import type { AckDetails, Unstored } from "../../protocol/operations/outcomes.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { Stream } from "./state.ts";

/** A message that has replaced earlier ones. */
export interface Rollup {
  /** The subject that it has rolled up; `undefined` for the whole stream. */
  readonly subject: ByteRun | undefined;
  readonly sequence: Sequence;
  /** The stream's first message after the rollup. */
  readonly first: Sequence;
}

export interface StoredMessages extends PackedMessages {
  /** In a mirror: the number of sequences before the first message that stay unused. */
  readonly skipped?: number;
}

export interface StagedPublish {
  readonly stream: Stream;
  /** What is to be stored. */
  readonly stored: StoredMessages;
  readonly unstored: readonly Unstored[];
  readonly details?: readonly (AckDetails | undefined)[];
  /** The keys of the mirror or sources from which messages were copied. */
  readonly origins?: readonly string[];
  readonly previous?: readonly Sequence[];
  /** In an indexed stream: its first message after this publish, or the next sequence. */
  readonly firstLeft?: Sequence;
  readonly rollups?: readonly Rollup[];
  /** Rolls back the staged changes. */
  undo(): void;
}
