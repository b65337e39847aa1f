/** Reads an account's `msg_trace`: a subject, or a map with `dest` and `sampling`. */
import { hasWildcard } from "../../protocol/subjects/subjects.ts";
import { ConfigMap, type Entry, quoted } from "../language/mod.ts";
import type { NatsAccount } from "../nats_options.ts";
import { isValidSubject } from "./permissions.ts";
import type { NatsProblems } from "./problems.ts";

export function readAccountTrace(entry: Entry, account: NatsAccount, problems: NatsProblems): void {
  let place: Entry | undefined = entry;
  let sampling = 100;
  if (entry.value instanceof ConfigMap) {
    place = undefined;
    for (const part of entry.value.entries.values()) {
      const key = part.key.toLowerCase();
      if (key === "dest") place = part;
      else if (key === "sampling") sampling = readSampling(part, problems);
      else problems.unknownField(part);
    }
  }
  const destination = place && problems.string(place);
  if (destination === undefined) return;
  if (isValidSubject(destination) && !hasWildcard(destination)) account.trace = { destination, sampling };
  else problems.error(entry, `Trace destination ${quoted(destination)} is not valid`);
}

function readSampling(part: Entry, problems: NatsProblems): number {
  const { value } = part;
  const sampling = typeof value === "string" || typeof value === "bigint" ? Number(`${value}`.replace(/%$/, "")) : NaN;
  if (!(Number.isInteger(sampling) && sampling >= 1 && sampling <= 100)) {
    problems.error(part, "Trace destination sampling must be a percentage from 1 to 100");
  }
  return sampling;
}
