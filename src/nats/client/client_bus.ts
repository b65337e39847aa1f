/** The message bus over a client connection to an external NATS server. */
import { messageOf } from "../../protocol/errors.ts";
import { type ProtocolHandler, QueuedIteratorImpl, type Status } from "./library.ts";
import type { Cancel, Clock } from "../../ports/clock.ts";
import type { Log } from "../../ports/log.ts";
import type {
  BusReply,
  BusSubscription,
  Handler,
  MessageBus,
  NatsEndpoint,
  SubjectBytes,
} from "../../ports/message_bus.ts";
import type { Network } from "../../ports/network.ts";
import type { Random } from "../../ports/random.ts";
import type { Millis } from "../../protocol/units.ts";
import { DataPlane } from "./data_plane.ts";
import { connectFailure, NatsFailed, reasonOf } from "./errors.ts";
import { RepeatedFailureLog } from "./repeated_failure_log.ts";
import { libraryConnection } from "./nats_core.ts";
import { type ClientBusOptions, linkOf } from "./client_bus_options.ts";
import { watchPauses } from "./pause_watch.ts";
import { ReadPace } from "./read_pace.ts";
import { Requests } from "./requests.ts";
import type { ServerList } from "./server_list.ts";
import { watchForSilence } from "./silence_watch.ts";
import { NatsTransport } from "./transport.ts";

export interface ClientBusPorts {
  readonly network: Network;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
}

const MAX_PENDING = 64 * 1024 * 1024;

/** How long {@link MessageBus.close} waits for what was published to be sent, milliseconds. */
const CLOSE_TIMEOUT = 1_000;
/**
 * A first connection that times out is tried again if this process was paused for so long meanwhile. On a slow machine,
 * loading the runtime's network and TLS modules can use up the timeout.
 */
const LONG_PAUSE: Millis = 500;
const MAX_ATTEMPTS = 3;

/**
 * Connects to the first server in the list that accepts. Rejects with NatsFailed if none does, without a retry. A
 * connection that is lost later is restored however long that takes, and publishing is refused meanwhile.
 */
export async function connectBus(options: ClientBusOptions, ports: ClientBusPorts): Promise<MessageBus> {
  for (let attempt = 1;; attempt++) {
    const bus = new ClientBus(options, ports);
    const stopWatch = watchPauses(ports.clock);
    try {
      await bus.connect();
      return bus;
    } catch (error) {
      const isTimeout = error instanceof NatsFailed && error.code === "TIMEOUT";
      if (!isTimeout || stopWatch() < LONG_PAUSE || attempt === MAX_ATTEMPTS) throw error;
    } finally {
      stopWatch();
    }
  }
}

class ClientBus implements MessageBus {
  readonly #name: string;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #plane = new DataPlane();
  readonly #pace: ReadPace;
  readonly #requests: Requests;
  readonly #servers: ServerList;
  readonly #library: ProtocolHandler;
  readonly #connectionListeners: ((connected: boolean) => void)[] = [];
  /** Rejects the flushes in flight when the connection breaks. */
  readonly #flushes = new Set<(error: Error) => void>();
  #batchEnd: () => void = () => {};
  /** The transport in use; undefined while disconnected. */
  #transport: NatsTransport | undefined;
  #stopWatching: Cancel = () => {};
  #topologyChanged: (() => void) | undefined;
  /** The state last reported to the connection listeners; `undefined` before the first connection. */
  #told: boolean | undefined;
  readonly #failures = new RepeatedFailureLog();
  #closing: Promise<void> | undefined;

  constructor(options: ClientBusOptions, ports: ClientBusPorts) {
    const link = linkOf(options);
    this.#name = options.name;
    this.#clock = ports.clock;
    this.#log = ports.log;
    this.#pace = new ReadPace(ports.clock);
    this.#requests = new Requests(this, ports.clock, ports.random);
    const deps = {
      network: ports.network,
      clock: ports.clock,
      plane: this.#plane,
      ...(link.tls === undefined ? {} : { tls: link.tls }),
      isInfoFirst: options.isInfoFirst,
      maxPending: options.maxPending ?? MAX_PENDING,
      pace: this.#pace,
      onBatchEnd: () => this.#batchEnd(),
      onFailure: (reason: Error) => this.#failed(reason),
      onEnd: (transport: NatsTransport) => this.#lost(transport),
    };
    this.#servers = link.servers;
    this.#library = libraryConnection(link.connection, link.servers, () => new NatsTransport(deps));
  }

  async connect(): Promise<void> {
    try {
      await this.#library.dialLoop();
    } catch (cause) {
      await this.#library.close();
      throw connectFailure(cause);
    }
    // If the connection broke at once, a reconnect is already in progress.
    this.#told = this.#attach();
    this.#watch();
  }

  get connected(): boolean {
    return this.#plane.open;
  }

  get maxPayload(): number {
    return this.#plane.maxPayload;
  }

  get serverId(): string {
    return this.#plane.serverId;
  }

  get url(): string {
    return `nats://${this.#servers.getCurrentServer()}`;
  }

  get way(): NatsEndpoint | undefined {
    return this.#transport?.way;
  }

  subscribe(subject: string, handler: Handler): BusSubscription {
    return this.#plane.subscribe(subject, handler);
  }

  publish(subject: SubjectBytes, payload: Uint8Array, start = 0, end = payload.length): boolean {
    return this.#plane.publishPlain(subject, payload, start, end);
  }

  publishRequest(subject: SubjectBytes, reply: SubjectBytes, payload: Uint8Array): boolean {
    return this.#plane.publishRequest(subject, reply, payload);
  }

  request(subject: string, payload: Uint8Array, timeout: Millis): Promise<BusReply> {
    return this.#requests.request(subject, payload, timeout);
  }

  flush(): Promise<void> {
    if (!this.#plane.open) return Promise.reject(new NatsFailed("DISCONNECTED", "nats: not connected"));
    return new Promise<void>((resolve, reject) => {
      const settle = (error?: Error) => {
        this.#flushes.delete(settle);
        if (error === undefined) resolve();
        else reject(error);
      };
      this.#flushes.add(settle);
      this.#library.flush().then(() => settle(), settle);
    });
  }

  relax(relaxed: boolean): void {
    this.#pace.relax(relaxed);
  }

  push(): void {
    this.#transport?.output?.push();
  }

  onBatchEnd(listener: () => void): void {
    this.#batchEnd = listener;
  }

  onConnection(listener: (connected: boolean) => void): void {
    this.#connectionListeners.push(listener);
  }

  onTopology(listener: () => void): void {
    this.#topologyChanged = listener;
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    const output = this.#transport?.output;
    this.#plane.clear();
    this.#plane.detach();
    this.#requests.abandon();
    if (output !== undefined) await this.#within(CLOSE_TIMEOUT, output.drained());
    await this.#library.close();
  }

  /** Waits for `work`, but not longer than `limit`. */
  async #within(limit: Millis, work: Promise<void>): Promise<void> {
    let cancel = () => {};
    const late = new Promise<void>((resolve) => cancel = this.#clock.wakeAt(this.#clock.now() + limit, resolve));
    await Promise.race([work, late]);
    cancel();
  }

  /** Starts using the library's current transport. Returns `false` if it is in use already, or broken. */
  #attach(): boolean {
    const transport = this.#library.transport as NatsTransport;
    if (transport.isClosed || transport.output === undefined || this.#transport === transport || this.#closing) {
      return false;
    }
    this.#transport = transport;
    this.#plane.attach(transport.output);
    this.#stopWatching = watchForSilence(this.#clock, {
      progress: () => transport.progress,
      // The reply shows in the transport's progress.
      ask: () => void this.flush().catch(() => {}),
      onSilence: () => transport.disconnect(),
    });
    return true;
  }

  /** Handles the library's status reports until it is closed. */
  async #watch(): Promise<void> {
    const reports = new QueuedIteratorImpl<Status>();
    this.#library.listeners.push(reports);
    // The connection may have come back between the first dial and this line.
    if (this.#attach()) this.#returned();
    for await (const report of reports) {
      if (report.type === "reconnect" && this.#attach()) this.#returned();
      else if (report.type === "update" && (report.added ?? []).length > 0) this.#topologyChanged?.();
      else if (report.type === "error") void this.#warned(report.error.message);
      else if (report.type === "ldm") {
        this.#log.notice(`NATS server at "nats://${report.server}" is about to shut down`);
      }
    }
  }

  /** Reports the reconnect once NATS has confirmed the subscriptions. */
  async #returned(): Promise<void> {
    const transport = this.#transport;
    try {
      await this.flush();
    } catch {
      // The connection was lost again, and the next reconnect is reported instead.
      return;
    }
    if (this.#transport !== transport || this.#closing) return;
    this.#failures.end();
    this.#log.notice(`connection "${this.#name}" reconnected to NATS Server at "${this.url}"`);
    this.#tell(true);
    // It may be another server, with other peers.
    this.#topologyChanged?.();
  }

  /** Logs an error from the server. An error that ends the connection is logged with the disconnect instead. */
  async #warned(text: string): Promise<void> {
    const line = `Asynchronous error on connection ${this.#name}: nats: ${text}`;
    if (!this.connected || !this.#failures.isNews(line)) return;
    try {
      await this.flush();
      this.#log.error(line);
    } catch {
      // The disconnect logs it.
    }
  }

  /** Logs a failed attempt. Another server is tried next, or the same one later. */
  #failed(reason: Error): void {
    const starting = this.#told === undefined;
    // With a single server, the failed start reports the error.
    if (this.#closing || (starting && !this.#servers.hasOthers)) return;
    const line = `connection "${this.#name}" failed to connect to NATS Server at "${this.url}": ${reasonOf(reason)}`;
    if (!this.#failures.isNews(line)) return;
    if (starting) this.#log.warn(line);
    else this.#log.error(line);
  }

  #lost(transport: NatsTransport): void {
    if (transport !== this.#transport) return;
    this.#transport = undefined;
    this.#stopWatching();
    this.#plane.detach();
    const reason = transport.closeError;
    const error = new NatsFailed("DISCONNECTED", "nats: connection closed", { cause: reason });
    for (const settle of [...this.#flushes]) settle(error);
    this.#requests.abandon();
    if (this.#closing) return;
    if (this.#told === true) this.#failures.end();
    const line = `connection "${this.#name}" has been disconnected: ${
      reason === undefined ? "EOF" : messageOf(reason)
    }`;
    if (this.#failures.isNews(line)) this.#log.error(line);
    this.#tell(false);
  }

  #tell(connected: boolean): void {
    if (this.#told === connected) return;
    this.#told = connected;
    for (const listener of this.#connectionListeners) listener(connected);
  }
}
