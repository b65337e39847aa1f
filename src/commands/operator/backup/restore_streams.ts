/** Sends the streams of a backup to the server's loader: see `server/admin/stream_restores.ts`. */
import type { CopiedSubscription, RestoreRecord, RestoreReply } from "../../../protocol/administration.ts";
import { type ConsumerRecord, STREAM_CHANNEL_PREFIX } from "../../../protocol/jetstream/mod.ts";
import { sequencesIn } from "../../../protocol/operations/sequence_runs.ts";
import type { Nanos } from "../../../protocol/units.ts";
import { CommandFailed } from "../../command.ts";
import { type AdminClient, isUnknownCommand } from "../admin_client.ts";
import type { BackedUpChannel } from "./backup_contents.ts";
import { type BackupRecord, contentOf } from "./backup_file.ts";
import { agesOf } from "./restore_plan.ts";
import { shown } from "../table.ts";

const PIECE_BYTES = 512 * 1024;
const NONE = new Uint8Array(0);

/** The server that was loading the streams has stopped or no longer leads. */
export class RestoreLost extends CommandFailed {
  constructor() {
    super("the server has stopped leading during the restore");
  }
}

/** The ids of the command and of its attempt to load the streams. */
interface RestoreIds {
  readonly job: string;
  readonly restore: string;
}

/** Its methods reject with CommandFailed. */
export class StreamSender {
  readonly #admin: AdminClient;
  readonly #ids: RestoreIds;
  /** Throws if the restore must not go on. */
  readonly #check: () => void;
  #part = 0;

  constructor(admin: AdminClient, ids: RestoreIds, check: () => void) {
    this.#admin = admin;
    this.#ids = ids;
    this.#check = check;
  }

  /** `now` is the wall time. */
  async begin(stream: BackedUpChannel, now: Nanos): Promise<void> {
    const { stream: config, last, state } = stream;
    const head = { config, last_seq: last, ...state === undefined ? guessedState(stream, now) : { state } };
    Object.assign(head, agesOf(stream, now, 0, last));
    await this.#send(stream, "head", new TextEncoder().encode(JSON.stringify(head)));
  }

  async add(
    stream: BackedUpChannel,
    record: Extract<BackupRecord, { kind: "ids" | "messages" | "sparse" }>,
  ): Promise<void> {
    await this.#send(stream, record.kind, contentOf(record));
  }

  /** Returns the channel that stores the stream, which is complete but not visible. */
  async end(stream: BackedUpChannel): Promise<{ readonly channel: string; readonly incarnation: number }> {
    const { channel = "", incarnation = 0 } = await this.#send(stream, "end", NONE);
    return { channel, incarnation };
  }

  /** Makes all streams visible. */
  async finish(): Promise<void> {
    if (this.#part > 0) await this.#ask({ record: "finish", part: this.#part++ }, NONE, () => {});
  }

  /** Deletes the streams that are not visible. */
  async abort(): Promise<void> {
    const request = { ...this.#ids, record: "abort", part: this.#part };
    while (this.#part > 0 && (await this.#admin.ask<RestoreReply>("restore.stream", request)).busy);
  }

  async #send(
    { name: channel, stream }: BackedUpChannel,
    record: RestoreRecord,
    bytes: Uint8Array,
  ): Promise<RestoreReply> {
    const longest = { ...this.#ids, channel, record, part: Number.MAX_SAFE_INTEGER, more: false };
    const size = Math.max(1, Math.min(PIECE_BYTES, this.#admin.maxPayloadFor(longest)));
    try {
      for (let at = 0;; at += size) {
        this.#check();
        const more = at + size < bytes.length;
        const reply = await this.#ask(
          { channel, record, part: this.#part++, more },
          bytes.subarray(at, at + size),
          this.#check,
        );
        if (!more) return reply;
      }
    } catch (error) {
      if (!(error instanceof CommandFailed) || error instanceof RestoreLost || error.code !== 1) throw error;
      if (!isUnknownCommand(error)) {
        throw new CommandFailed(`stream ${shown(stream?.name ?? channel)}: ${error.message}`);
      }
      this.#part = 0;
      throw new CommandFailed("the server is of an earlier release, which cannot load streams: upgrade it");
    }
  }

  async #ask(request: object, bytes: Uint8Array, check: () => void): Promise<RestoreReply> {
    for (;; check()) {
      const reply = await this.#admin.ask<RestoreReply>("restore.stream", { ...this.#ids, ...request }, bytes);
      if (reply.lost) throw new RestoreLost();
      if (!reply.busy) return reply;
    }
  }
}

/** Returns what the backup of an earlier release tells about a stream: its kind, and its consumers' positions. */
function guessedState({ name, subscriptions }: BackedUpChannel, now: Nanos): object {
  const isShared = subscriptions.some(({ consumer, is_durable }) => is_durable && consumer === undefined);
  const indexed = name.startsWith(STREAM_CHANNEL_PREFIX) ? true : isShared ? false : undefined;
  return { indexed, consumers: subscriptions.flatMap((each) => guessedConsumer(each, now) ?? []) };
}

function guessedConsumer(subscription: CopiedSubscription, now: Nanos): ConsumerRecord | undefined {
  const { consumer, is_durable: isDurable, last_sent: cursor } = subscription;
  if (consumer === undefined || !isDurable) return undefined;
  const sequences = sequencesIn(subscription.pending);
  // The pending messages of a consumer that orders by key may not have been sent.
  const isSent = !("order_by" in consumer.config);
  return {
    ...{ ...consumer, created: String(now), cursor, delivered: isSent ? sequences.length : 0, exhausted: [] },
    floor: [0, (sequences[0] ?? cursor + 1) - 1],
    pending: sequences.map((sequence, i) => [sequence, isSent ? i + 1 : 0, 0, 0]),
    queued: sequences,
  };
}
