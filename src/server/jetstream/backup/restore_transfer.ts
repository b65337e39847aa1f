/**
 * Receives one archive and loads its stream. Each chunk is a request, which gets its reply when the reader has consumed it, so
 * the client cannot outrun the disk. The reply to the final, empty request says that the stream is whole and durable.
 */
import { NotCommitted } from "../../../ports/journal.ts";
import type { BusSubscription, Inbound } from "../../../ports/message_bus.ts";
import { StoreFailed } from "../../../ports/store.ts";
import {
  type ApiError,
  internalError,
  type LoadedMessage,
  LoadRefused,
  restoreFailed,
  type StreamConfig,
} from "../../../protocol/jetstream/mod.ts";
import { isJetStreamCommand } from "../../../protocol/subjects/reserved_subjects.ts";
import { replyTo } from "../../publish/mod.ts";
import { refusalOfRestored } from "../limits/account_quota.ts";
import type { ConsumerDependencies } from "../api/consumer_commits.ts";
import { streamInfo } from "../api/stream_info.ts";
import type { StreamLoad } from "../load/stream_load.ts";
import type { LoaderDependencies, StreamLoader } from "../load/stream_loader.ts";
import { TransferAborted, TransferWait } from "./transfer_wait.ts";
import type { StreamChannel } from "../../../streaming/mod.ts";
import { Pauses } from "../../../ports/time_slices.ts";

/** The limits for a client that does not wait for the replies. */
const QUEUED_BYTES_MAX = 64 * 1024 * 1024;
const QUEUED_CHUNKS_MAX = 10_000;
const NONE = new Uint8Array(0);

interface Chunk {
  readonly bytes: Uint8Array;
  readonly reply: Uint8Array;
}

export class RestoreTransfer {
  /** Where the client sends its chunks. */
  readonly subject: string;
  readonly #deps: ConsumerDependencies & LoaderDependencies;
  readonly #loader: StreamLoader;
  readonly #config: StreamConfig;
  readonly #wait: TransferWait;
  readonly #subscription: BusSubscription;
  /** The chunks without a reply. The reader has the first one if `#isReading` is set. */
  readonly #queue: Chunk[] = [];
  #queuedBytes = 0;
  #receivedBytes = 0;
  #isReading = false;

  constructor(deps: ConsumerDependencies & LoaderDependencies, loader: StreamLoader, config: StreamConfig) {
    this.#deps = deps;
    this.#loader = loader;
    this.#config = config;
    this.#wait = new TransferWait(deps.clock);
    this.subject = `$JS.SNAPSHOT.RESTORE.${config.name}.${deps.nuid.next()}`;
    this.#subscription = deps.bus.subscribe(this.subject, (message) => this.#receive(message));
  }

  abort(reason: string): void {
    this.#wait.abort(new TransferAborted(reason));
  }

  async run(): Promise<{ readonly bytes: number; readonly error: string | undefined }> {
    const { log, bus } = this.#deps;
    const { name } = this.#config;
    let result: object;
    try {
      const error = await this.#loader.run(this.#config, (load) => this.#fill(load));
      result = error === undefined ? await this.#info() : { error };
    } catch (error) {
      result = { error: this.#errorOf(error) };
    }
    this.#subscription.unsubscribe();
    const { error } = result as { error?: ApiError };
    if (error === undefined) log.notice(`Stream "${name}" has been restored`);
    else log.warn(`Stream "${name}" was not restored: ${error.description}`);
    const response = JSON.stringify({ type: "io.nats.jetstream.api.v1.stream_create_response", ...result });
    for (const { reply } of this.#queue) bus.publish(reply, new TextEncoder().encode(response));
    return { bytes: this.#receivedBytes, error: error?.description };
  }

  async #fill(load: StreamLoad): Promise<void> {
    const { BadArchive, readArchive } = await import("../../../interop/nats_backup/mod.ts");
    const pauses = new Pauses(this.#deps.clock);
    const sink = {
      set created(time: bigint) {
        load.created = time;
      },
      // A standalone server may commit without ever yielding to the event loop.
      add: (message: LoadedMessage) => load.add(message)?.then(() => pauses.pause()),
    };
    try {
      const end = await readArchive(() => this.#next(), this.#config.name, sink);
      await load.prepare(end, (consumers) => refusalOfRestored(this.#deps, this.#config, consumers));
    } catch (error) {
      throw error instanceof BadArchive ? new LoadRefused(restoreFailed(error.message)) : error;
    }
  }

  async #info(): Promise<object> {
    const { machine, journal } = this.#deps;
    const channel = machine.state.streams.get(this.#config.name) as StreamChannel | undefined;
    if (channel === undefined) return { error: restoreFailed("the stream was deleted") };
    return await streamInfo(this.#deps, channel, journal.describe?.());
  }

  #receive(message: Inbound): void {
    const reply = replyTo(message);
    if (reply === undefined || isJetStreamCommand(reply)) return this.abort("a chunk has no valid reply subject");
    const bytes = message.buffer.slice(message.payloadStart, message.payloadEnd);
    if (this.#queuedBytes > QUEUED_BYTES_MAX || this.#queue.length >= QUEUED_CHUNKS_MAX) {
      return this.abort("the client does not wait for the replies to its chunks");
    }
    this.#queuedBytes += bytes.length;
    this.#receivedBytes += bytes.length;
    this.#queue.push({ bytes, reply });
    this.#wait.notify();
  }

  /** Acknowledges the previous chunk and returns the next one. */
  async #next(): Promise<Uint8Array | undefined> {
    this.#wait.check();
    if (this.#isReading) {
      const { bytes, reply } = this.#queue.shift()!;
      this.#queuedBytes -= bytes.length;
      this.#deps.bus.publish(reply, NONE);
    }
    await this.#wait.until(() => this.#queue.length > 0);
    this.#isReading = true;
    const { bytes } = this.#queue[0]!;
    return bytes.length === 0 ? undefined : bytes;
  }

  #errorOf(error: unknown): ApiError {
    if (error instanceof TransferAborted || error instanceof NotCommitted || error instanceof StoreFailed) {
      return restoreFailed(error.message);
    }
    this.#deps.log.error(`A restore failed. This is a bug, please report it: ${(error as Error)?.stack ?? error}`);
    return internalError();
  }
}
