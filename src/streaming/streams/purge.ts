/** Purging an indexed stream. A channel-backed stream is purged by an `expire` operation. */
import { ApiErrors } from "../../protocol/jetstream/mod.ts";
import type { Purge } from "../../protocol/operations.ts";
import { type Outcome, refused } from "../../protocol/outcomes.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { Context } from "../core/mod.ts";
import { trim } from "./retention.ts";
import type { SubjectIndex } from "../contents/mod.ts";

export function purge(context: Context, { channel: name, incarnation, filter, before, keep }: Purge): Outcome {
  const channel = context.state.channels.get(name);
  const index = channel?.stream?.index;
  if (index === undefined || channel!.incarnation !== incarnation) {
    return refused(ApiErrors.streamNotFound.description);
  }
  const { size } = index;
  const end = before === 0 ? Infinity : before;
  if (filter === ">" && keep === 0) index.removeBefore(end);
  else {
    const matching = matchingBefore(index, filter, end);
    index.removeAll(matching.subarray(0, Math.max(0, matching.length - keep)));
  }
  const count = size - index.size;
  if (count > 0) trim(context, channel!, true);
  return { kind: "purged", count };
}

/** Returns the sequences in ascending order. */
function matchingBefore(index: SubjectIndex, filter: string, end: Sequence): Float64Array {
  const sequences: Sequence[] = [];
  for (const subject of index.subjects(filter)) {
    for (let each = subject.first; each > 0 && each < end; each = index.nextTo(each)) sequences.push(each);
  }
  return Float64Array.from(sequences).sort();
}
