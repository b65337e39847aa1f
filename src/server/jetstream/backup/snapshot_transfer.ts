/** Sends one stream's archive to a client, in chunks of which a window may be unacknowledged. */
import { sleep } from "../../../ports/clock.ts";
import { StoreFailed } from "../../../ports/store.ts";
import { shownConsumerConfig, shownStreamConfig } from "../../../protocol/jetstream/mod.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { ConsumerDependencies } from "../api/consumer_commits.ts";
import type { SnapshotConsumer } from "./snapshot_consumers.ts";
import { SnapshotMessages } from "./snapshot_messages.ts";
import { sendStatus } from "../statuses.ts";
import { apiTime } from "../read/stored_copy.ts";
import type { LoaderDependencies } from "../load/stream_loader.ts";
import { TransferAborted, TransferWait } from "./transfer_wait.ts";
import type { StreamChannel } from "../../../streaming/mod.ts";
import { Pauses } from "../../../ports/time_slices.ts";
import { SubjectSummary } from "../../../protocol/provenance.ts";
import { byteTextIn } from "../../../protocol/bytes/byte_text.ts";

const KIB = 1024;
const CHUNK_SIZE = { min: KIB, usual: 128 * KIB, max: 1024 * KIB };
const WINDOW_SIZE = { min: KIB, usual: 4 * 1024 * KIB, max: 32 * 1024 * KIB };
/** A client subscribes only after it has the reply. */
const SUBSCRIBE_TIMEOUT: Millis = 2_000;
const SUBSCRIBE_POLL_INTERVAL: Millis = 5;
const encoder = new TextEncoder();

export interface SnapshotOptions {
  readonly deliverSubject: string;
  readonly consumers: readonly SnapshotConsumer[];
  /** An unreadable message fails the backup instead of being left out. */
  readonly isChecked: boolean;
  readonly chunkSize: number | undefined;
  readonly windowSize: number | undefined;
}

export class SnapshotTransfer {
  readonly #deps: ConsumerDependencies & LoaderDependencies;
  readonly #stream: StreamChannel["stream"];
  readonly #config: object;
  readonly #isChecked: boolean;
  readonly #messages: SnapshotMessages;
  readonly #consumers: readonly SnapshotConsumer[];
  readonly #to: Uint8Array;
  readonly #ackPrefix: string;
  readonly #wait: TransferWait;
  readonly #pauses: Pauses;
  readonly #chunk: Uint8Array;
  #filled = 0;
  /** Of the messages so far, because any chunk may hold a part of an earlier one. */
  readonly #subjects: SubjectSummary;
  /** In chunks. */
  readonly #window: number;
  #sent = 0;
  #acknowledged = 0;

  /** Takes the stream's messages at this moment. */
  constructor(deps: ConsumerDependencies & LoaderDependencies, channel: StreamChannel, options: SnapshotOptions) {
    const within = (size: number | undefined, { min, usual, max }: typeof CHUNK_SIZE) =>
      Math.max(min, Math.min(size || usual, max));
    this.#deps = deps;
    this.#stream = channel.stream;
    this.#config = shownStreamConfig(channel.stream.config);
    this.#isChecked = options.isChecked;
    this.#messages = new SnapshotMessages(deps, channel);
    this.#subjects = new SubjectSummary(channel.stream.config.name);
    this.#consumers = options.consumers;
    this.#to = encoder.encode(options.deliverSubject);
    this.#ackPrefix = `$JS.SNAPSHOT.ACK.${channel.stream.config.name}.${deps.nuid.next()}`;
    this.#wait = new TransferWait(deps.clock);
    this.#pauses = new Pauses(deps.clock);
    this.#chunk = new Uint8Array(Math.min(within(options.chunkSize, CHUNK_SIZE), deps.bus.maxPayload));
    this.#window = Math.ceil(within(options.windowSize, WINDOW_SIZE) / this.#chunk.length);
  }

  /** Tells the client at once, because the bus may close next. */
  abort(reason: string): void {
    this.#wait.abort(new TransferAborted(reason));
    sendStatus(this.#deps.bus, this.#to, `500 ${reason}`);
  }

  async run(): Promise<{ readonly error?: string }> {
    const { bus, log } = this.#deps;
    const { name } = this.#stream.config;
    const acks = bus.subscribe(`${this.#ackPrefix}.*.*`, () => {
      this.#acknowledged++;
      this.#wait.notify();
    });
    try {
      await this.#awaitSubscriber();
      await this.#sendArchive();
      // A client from which chunks are withheld must not take its archive for complete.
      sendStatus(bus, this.#to, "204", {}, undefined, this.#subjects.reply);
      return {};
    } catch (error) {
      const isExpected = error instanceof TransferAborted || error instanceof StoreFailed;
      if (isExpected) log.warn(`The backup of stream "${name}" failed: ${error.message}`);
      else log.error(`A backup failed. This is a bug, please report it: ${(error as Error)?.stack ?? error}`);
      const reason = isExpected ? error.message.replace(/[^ -~]/g, "?") : "Internal Error";
      sendStatus(bus, this.#to, `${error instanceof TransferAborted ? error.status : 500} ${reason}`);
      return { error: reason };
    } finally {
      acks.unsubscribe();
    }
  }

  /** The deliver subject may also match the client's wildcard subscription for replies, which would drop the chunks. */
  async #awaitSubscriber(): Promise<void> {
    const { bus, clock } = this.#deps;
    const end = clock.now() + SUBSCRIBE_TIMEOUT;
    do await sleep(clock, SUBSCRIBE_POLL_INTERVAL); while (
      (bus.hasLiteralSubscriber?.(this.#to, "") ?? bus.isHeard?.(this.#to)) !== true && clock.now() < end
    );
  }

  async #sendArchive(): Promise<void> {
    const { ArchiveWriter, BadArchive, compressed } = await import("../../../interop/nats_backup/mod.ts");
    const { config: { name }, created } = this.#stream;
    const writer = new ArchiveWriter(name);
    const messages = this.#messages;
    await this.#send(compressed(writer.begin(this.#config, apiTime(created)), true));
    for (let isDone = false; !isDone;) {
      const pieces: Uint8Array[] = [];
      try {
        isDone = await messages.read((message) => {
          this.#subjects.add(byteTextIn(message.subject));
          pieces.push(...writer.add(message));
        });
      } catch (error) {
        throw error instanceof BadArchive ? new TransferAborted(error.message) : error;
      }
      await this.#send(compressed(pieces));
    }
    if (messages.firstUnreadable > 0) {
      const problem = `message ${messages.firstUnreadable} cannot be read`;
      if (this.#isChecked) throw new TransferAborted(problem);
      this.#deps.log.error(`The backup of stream "${name}" lacks messages: ${problem}`);
    }
    await this.#send(compressed(writer.endMessages(messages.last, messages.lastTimestamp)));
    if (messages.sources !== undefined) await this.#send(compressed(writer.sources(messages.sources)));
    for (const { name, config, created, state } of this.#consumers) {
      // A work queue retains the messages before a reset. nats-server ignores the field.
      const stored = {
        ...{ ...shownConsumerConfig(config), reset_seq: config.reset_seq },
        // nats-server refuses an ack wait with this policy, and the loader adds it again.
        ...(config.ack_policy === "flow_control" && { ack_wait: undefined }),
      };
      await this.#send(compressed(writer.consumer(name, stored, apiTime(created), state)));
    }
    await this.#send(compressed(writer.end()));
    if (this.#filled > 0) await this.#sendChunk();
  }

  async #send(pieces: Iterable<Uint8Array>): Promise<void> {
    for (const piece of pieces) {
      for (let at = 0; at < piece.length;) {
        const part = piece.subarray(at, at + this.#chunk.length - this.#filled);
        this.#chunk.set(part, this.#filled);
        this.#filled += part.length;
        at += part.length;
        if (this.#filled === this.#chunk.length) await this.#sendChunk();
      }
      await this.#pauses.pause();
    }
    await this.#pauses.pause();
    this.#wait.check();
  }

  async #sendChunk(): Promise<void> {
    const { bus } = this.#deps;
    await this.#wait.until(() => this.#sent - this.#acknowledged < this.#window);
    const reply = encoder.encode(`${this.#ackPrefix}.${this.#filled}.${++this.#sent}`);
    const isSent = bus.isHeard?.(this.#to) !== false &&
      bus.publishRequest(this.#to, reply, this.#chunk.subarray(0, this.#filled), this.#subjects.reply);
    if (!isSent) throw new TransferAborted("No Interest", 408);
    this.#filled = 0;
  }
}
