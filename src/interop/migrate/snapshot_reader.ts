/** The client's side of a stream's backup. */
import type { Clock } from "../../ports/clock.ts";
import type { Millis } from "../../protocol/units.ts";
import { CopyFailed } from "./copy_failed.ts";
import { createInbox, type Msg, type StreamInfo } from "./library.ts";
import type { Target } from "./target.ts";

const CHUNK_BYTES = 128 * 1024;
/** A server that has died sends no status. */
const CHUNK_TIMEOUT: Millis = 30_000;
const COMPLETE = 204;

export class SnapshotReader {
  /** As they were when the backup began. */
  readonly config: StreamInfo["config"];
  readonly state: StreamInfo["state"];
  readonly close: () => void;
  readonly #chunks: AsyncIterator<Msg>;
  readonly #clock: Clock;

  /** A message that the server cannot read fails the backup. Rejects with CopyFailed. */
  static async open(server: Target, stream: string, clock: Clock, chunkMax = CHUNK_BYTES): Promise<SnapshotReader> {
    const inbox = createInbox();
    const subscription = server.connection.subscribe(inbox);
    const close = () => subscription.unsubscribe();
    try {
      const request = { deliver_subject: inbox, jsck: true, chunk_size: Math.min(CHUNK_BYTES, chunkMax) };
      const info = await server.request<StreamInfo>(`$JS.API.STREAM.SNAPSHOT.${stream}`, request);
      return new SnapshotReader(info, subscription[Symbol.asyncIterator](), close, clock);
    } catch (error) {
      close();
      throw error;
    }
  }

  private constructor({ config, state }: StreamInfo, chunks: AsyncIterator<Msg>, close: () => void, clock: Clock) {
    this.config = config;
    this.state = state;
    this.close = close;
    this.#chunks = chunks;
    this.#clock = clock;
  }

  /** Returns the next chunk, or `undefined` after the last one. Rejects with CopyFailed. */
  async next(): Promise<Uint8Array | undefined> {
    const cancel = this.#clock.wakeAt(this.#clock.now() + CHUNK_TIMEOUT, this.close);
    const next = await this.#chunks.next().catch((cause: Error) => {
      throw new CopyFailed("impossible", cause.message, { cause });
    }).finally(cancel);
    if (next.done === true) throw new CopyFailed("again", "its backup has stalled");
    const { data, headers } = next.value;
    if (data.length > 0) {
      next.value.respond();
      return data;
    }
    if ((headers?.code || COMPLETE) === COMPLETE) return undefined;
    throw new CopyFailed("again", `its backup has failed: ${headers!.description}`);
  }
}
