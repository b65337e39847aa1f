/** Reads and validates a whole backup before anything is restored from it. */
import type { CopiedChannel, CopiedSubscription } from "../../../protocol/administration.ts";
import type { TimeFields } from "../../../protocol/moved_times.ts";
import type { Sequence } from "../../../protocol/units.ts";
import type { BackupRecord } from "./backup_file.ts";
import { measure } from "../copied_messages.ts";

export interface BackedUpChannel {
  readonly name: string;
  readonly last: Sequence;
  /** Earlier messages were removed before or during the backup. Greater than `last` if the channel is empty. */
  readonly first: Sequence;
  readonly subscriptions: readonly CopiedSubscription[];
  readonly stream: CopiedChannel["stream"];
  readonly state: CopiedChannel["state"];
  readonly times: TimeFields;
  /** The size of the largest message, including its length prefix. */
  readonly largest: number;
}

/** Throws CommandFailed if the backup is corrupt. */
export function contentsOf(records: Iterable<BackupRecord>): readonly BackedUpChannel[] {
  const channels: Reading[] = [];
  for (const record of records) {
    if (record.kind === "channel") channels.push(new Reading(record.value));
    else if (record.kind === "removed") channels.pop();
    else if (record.kind === "subscription") channels.at(-1)!.subscriptions.push(record.value);
    else if (record.kind === "messages") channels.at(-1)!.add(record.value);
  }
  return channels;
}

class Reading implements BackedUpChannel {
  readonly name: string;
  readonly last: Sequence;
  readonly subscriptions: CopiedSubscription[] = [];
  readonly stream: CopiedChannel["stream"];
  readonly state: CopiedChannel["state"];
  readonly times: TimeFields;
  largest = 0;
  #first: Sequence;
  #next: Sequence;

  constructor({ name, first_seq, last_seq, stream, state, ...times }: CopiedChannel) {
    this.times = times;
    this.name = name;
    this.stream = stream;
    this.state = state;
    this.last = last_seq;
    this.#first = this.#next = first_seq;
  }

  get first(): Sequence {
    return this.#next > this.last || this.state?.indexed ? this.#first : this.last + 1;
  }

  add({ first, bytes }: { readonly first: Sequence; readonly bytes: Uint8Array }): void {
    const { count, largest } = measure(bytes);
    if (first !== this.#next) this.#first = first;
    this.#next = first + count;
    this.largest = Math.max(this.largest, largest);
  }
}
