/**
 * The `Transport` of `@nats-io/nats-core`, on the network port. Messages of the data plane bypass the library, which
 * gets everything else.
 */
import type { ConnectionOptions, Server, Transport } from "./library.ts";
import { AtTurnEnd } from "../../ports/clock.ts";
import type { NatsEndpoint } from "../../ports/message_bus.ts";
import type { Connection } from "../../ports/network.ts";
import { Frame, MessageParser } from "../wire/message_parser.ts";
import { parseInfo, protocolError, ServerHandshake, type ServerHandshakeDependencies } from "./server_handshake.ts";
import type { DataPlane } from "./data_plane.ts";
import { NatsFailed, serverRefusal } from "./errors.ts";
import { OutputBuffer } from "./output_buffer.ts";
import type { ReadPace } from "./read_pace.ts";
import { ReadBudget } from "../../ports/time_slices.ts";

/** First size of the read buffer; it grows for larger messages. */
const READ_SIZE = 64 * 1024;

/** A frame above this size, and above twice `max_payload`, is malformed. */
const MAX_FRAME = 64 * 1024 * 1024;

export interface TransportDependencies extends ServerHandshakeDependencies {
  readonly plane: DataPlane;
  /** Absent if a client always waits for the input. */
  readonly pace?: ReadPace;
  /** The limit on pending bytes. */
  readonly maxPending: number;
  /** Called after each batch of received messages. */
  readonly onBatchEnd: () => void;
  /** Called when a connection attempt fails. */
  readonly onFailure: (reason: Error) => void;
  /** Called once, when an established connection ends. */
  readonly onEnd: (transport: NatsTransport) => void;
}

export class NatsTransport implements Transport {
  readonly lang = "nats-streaming-deno";
  readonly version = "0.25.6";
  closeError?: Error;
  isClosed = false;
  /** Exists once connected. */
  output: OutputBuffer | undefined;

  readonly #deps: TransportDependencies;
  readonly #lines = new LineQueue();
  readonly #parser = new MessageParser();
  readonly #closed = Promise.withResolvers<void | Error>();
  /** The server's last line, if it was an error. */
  #refusal: Error | undefined;
  #handshake: ServerHandshake | undefined;
  #connection: Connection | undefined;
  #buffer = new Uint8Array(READ_SIZE);
  #start = 0;
  #end = 0;
  /** The total of received bytes. */
  #received = 0;
  /** Ends a batch that the next read may still extend. */
  readonly #batchEnd: AtTurnEnd;

  constructor(deps: TransportDependencies) {
    this.#deps = deps;
    this.#batchEnd = new AtTurnEnd(deps.clock, deps.onBatchEnd);
  }

  async connect(server: Server, _options: ConnectionOptions): Promise<void> {
    this.#handshake = new ServerHandshake(server, this.#deps);
    const { connection, received } = await this.#handshake.run();
    this.#connection = connection;
    if (this.isClosed) {
      connection.close();
      throw new NatsFailed("DISCONNECTED", "nats: connection closed");
    }
    // The library needs the INFO too.
    if (received.length > this.#buffer.length) this.#buffer = received;
    else this.#buffer.set(received);
    this.#end = received.length;
    const { clock, maxPending } = this.#deps;
    this.output = new OutputBuffer(connection, clock, maxPending, (error) => this.#fail(error));
    this.#read();
  }

  /**
   * Changes whenever bytes arrive or queued output is written. The few bytes that the operating system accepts for a
   * dead peer do not count.
   */
  get progress(): number {
    const { pending, written } = this.output!;
    return this.#received + (pending > 0 ? written : 0);
  }

  isEncrypted(): boolean {
    return this.#connection?.tls !== undefined;
  }

  get way(): NatsEndpoint | undefined {
    return this.#connection && { host: this.#connection.local.host, encrypted: this.isEncrypted() };
  }

  send(frame: Uint8Array): void {
    this.output?.append(frame);
  }

  [Symbol.asyncIterator](): AsyncIterableIterator<Uint8Array> {
    return this.#lines;
  }

  /** The library passes a reason only if a connection attempt has failed. */
  async close(reason?: Error): Promise<void> {
    this.#finish(reason);
    if (reason !== undefined) this.#deps.onFailure(reason);
  }

  /** The library gives the connection up, because the server has sent an error or does not reply. */
  disconnect(): void {
    this.#finish(this.#refusal ?? new NatsFailed("TIMEOUT", "nats: stale connection"));
  }

  discard(): void {
    this.#finish();
  }

  closed(): Promise<void | Error> {
    return this.#closed.promise;
  }

  async #read(): Promise<void> {
    const connection = this.#connection!;
    const { pace, clock } = this.#deps;
    this.#handOut();
    let sincePause = 0;
    for (const budget = new ReadBudget(clock); !this.isClosed;) {
      let count: number;
      let capacity: number;
      try {
        const free = this.#freeSpace();
        capacity = free.length;
        count = await connection.read(free);
      } catch (error) {
        return this.#fail(error);
      }
      if (this.isClosed) return;
      if (count === 0) return this.#finish(this.#refusal);
      this.#end += count;
      this.#received += count;
      const begun = clock.now();
      this.#handOut(count === capacity);
      const isDue = budget.spend(count, begun);
      sincePause += count;
      if (pace?.isRelaxed === true && count < capacity) {
        const received = sincePause;
        sincePause = 0;
        await pace.pause(received);
      }
      if (isDue) await budget.pause();
    }
  }

  /**
   * Delivers every complete frame in the buffer. `isCutOff` means that it was full, so the next read joins the batch.
   */
  #handOut(isCutOff = false): void {
    const { plane, onBatchEnd } = this.#deps;
    const parser = this.#parser;
    let delivered = this.#batchEnd.isDue;
    let at = this.#start;
    while (at < this.#end && !this.isClosed) {
      const frame = parser.next(this.#buffer, at, this.#end);
      if (frame === Frame.partial) break;
      if (frame === Frame.malformed) {
        this.#fail(protocolError(this.#buffer.subarray(at, this.#end)));
        break;
      }
      if (frame === Frame.line) this.#line(this.#buffer.slice(at, parser.end));
      else if (parser.sid < 0) this.#lines.push(this.#buffer.slice(at, parser.end));
      else if (plane.deliver(parser.sid, parser.message)) delivered = true;
      at = parser.end;
    }
    this.#start = at;
    if (!delivered) return;
    if (isCutOff) return this.#batchEnd.schedule();
    this.#batchEnd.cancel();
    onBatchEnd();
  }

  #line(line: Uint8Array): void {
    this.#refusal = refusalIn(line);
    const letter = line[0]! | 32;
    if (letter === 0x69) {
      const info = parseInfo(line);
      if (info === undefined) return this.#fail(protocolError(line));
      this.#deps.plane.serverId = String(info.server_id ?? "");
      if (info.max_payload > 0) this.#deps.plane.maxPayload = info.max_payload;
    }
    this.#lines.push(line);
  }

  /** Returns the free end of the read buffer, enlarged for the incomplete frame if necessary. */
  #freeSpace(): Uint8Array {
    const waiting = this.#end - this.#start;
    if (waiting === 0) this.#start = this.#end = 0;
    const wanted = Math.max(this.#parser.needed, waiting + 1);
    if (wanted > Math.max(MAX_FRAME, 2 * this.#deps.plane.maxPayload)) {
      throw protocolError(this.#buffer.subarray(this.#start, this.#end));
    }
    if (wanted > this.#buffer.length) {
      const larger = new Uint8Array(2 ** Math.ceil(Math.log2(wanted + READ_SIZE)));
      larger.set(this.#buffer.subarray(this.#start, this.#end));
      this.#buffer = larger;
    } else if (this.#start > 0) {
      this.#buffer.copyWithin(0, this.#start, this.#end);
    }
    this.#start = 0;
    this.#end = waiting;
    return this.#buffer.subarray(waiting);
  }

  #fail(error: unknown): void {
    this.#finish(error instanceof Error ? error : new Error(String(error)));
  }

  #finish(error?: Error): void {
    if (this.isClosed) return;
    this.isClosed = true;
    if (error !== undefined) this.closeError = error;
    this.#handshake?.giveUp();
    this.#connection?.close();
    this.#lines.end();
    // A dial that failed is reported by connect() alone.
    if (this.output === undefined) return;
    this.output.close();
    this.#deps.onEnd(this);
    this.#closed.resolve(error);
  }
}

/** The text of `-ERR 'text'`. */
function refusalIn(line: Uint8Array): NatsFailed | undefined {
  if (line[0] !== 0x2d) return undefined;
  const text = /^-ERR\s+'?(.*?)'?\s*$/i.exec(new TextDecoder().decode(line))?.[1];
  return text === undefined ? undefined : serverRefusal(text);
}

/** A queue of lines for a reader that takes them one by one. */
class LineQueue implements AsyncIterableIterator<Uint8Array> {
  readonly #lines: Uint8Array[] = [];
  #waiting: ((result: IteratorResult<Uint8Array>) => void) | undefined;
  #ended = false;

  push(line: Uint8Array): void {
    const waiting = this.#waiting;
    this.#waiting = undefined;
    if (waiting !== undefined) waiting({ value: line, done: false });
    else if (!this.#ended) this.#lines.push(line);
  }

  /** The queued lines are still delivered. */
  end(): void {
    this.#ended = true;
    this.#waiting?.({ value: undefined, done: true });
    this.#waiting = undefined;
  }

  next(): Promise<IteratorResult<Uint8Array>> {
    const value = this.#lines.shift();
    if (value !== undefined) return Promise.resolve({ value, done: false });
    if (this.#ended) return Promise.resolve({ value, done: true });
    return new Promise((resolve) => this.#waiting = resolve);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }
}
