/** Compares a stream with its whole copy, message by message. It reads their backups, which needs no consumer. */
import { createHash } from "node:crypto";
import { BadArchive, readArchive } from "../nats_backup/mod.ts";
import type { Clock } from "../../ports/clock.ts";
import type { LoadedMessage } from "../../protocol/jetstream/mod.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { Comparison } from "./comparison.ts";
import { CopyFailed } from "./copy_failed.ts";
import { SnapshotReader } from "./snapshot_reader.ts";
import type { Target } from "./target.ts";

/** The live messages of a stream, ascending, with a 48-bit hash of each. */
interface Hashed {
  readonly sequences: readonly Sequence[];
  readonly hashes: readonly number[];
  readonly last: Sequence;
}

/** Messages that only the target has after the source's last one are not compared. Rejects with CopyFailed. */
export async function compareWhole(
  channel: string,
  stream: string,
  { source, target, clock }: { readonly source: Target; readonly target: Target; readonly clock: Clock },
): Promise<Comparison> {
  const { sequences, hashes, last } = await hashed(source, stream, clock);
  const about = { channel, stream, first: sequences[0] ?? 0, last, messages: 0, hash: "" };
  if (await target.info(stream) === undefined) {
    return { ...about, waiting: sequences.length, difference: "there is no such stream" };
  }
  const theirs = await hashed(target, stream, clock);
  const waiting = sequences.filter((sequence) => sequence > theirs.last).length;
  let messages = sequences.findIndex((sequence, i) =>
    sequence !== theirs.sequences[i] || hashes[i] !== theirs.hashes[i]
  );
  if (messages < 0) messages = sequences.length;
  const [own = Infinity, other = Infinity] = [sequences[messages], theirs.sequences[messages]];
  const difference = Math.min(own, other) > last
    ? undefined
    : own === other
    ? `message ${own} differs`
    : own < other
    ? `the copy lacks message ${own}`
    : `the copy has message ${other}, the stream does not`;
  const hash = createHash("sha256").update(Float64Array.from(hashes.slice(0, messages))).digest("hex").slice(0, 16);
  return { ...about, messages, hash, waiting, difference };
}

async function hashed(server: Target, stream: string, clock: Clock): Promise<Hashed> {
  const sequences: Sequence[] = [];
  const hashes: number[] = [];
  const add = ({ sequence, timestamp, subject, headers, payload }: LoadedMessage) => {
    const head = `${sequence} ${timestamp} ${subject.length} ${headers.length} `;
    sequences.push(sequence);
    hashes.push(
      createHash("sha256").update(head).update(subject).update(headers).update(payload).digest().readUIntLE(0, 6),
    );
    return undefined;
  };
  const snapshot = await SnapshotReader.open(server, stream, clock);
  try {
    const { last, isLive = () => true } = await readArchive(() => snapshot.next(), stream, { created: 0n, add });
    return { sequences: sequences.filter(isLive), hashes: hashes.filter((_, i) => isLive(sequences[i]!)), last };
  } catch (cause) {
    throw cause instanceof BadArchive ? new CopyFailed("impossible", cause.message, { cause }) : cause;
  } finally {
    snapshot.close();
  }
}
