/**
 * TCP between simulated processes. Bytes arrive in order after a delay, wait during a partition, and are lost when the
 * connection breaks. A killed process's connections close; a frozen one's stay open and buffer their input.
 */
import type { Clock } from "../../../src/ports/clock.ts";
import {
  type Address,
  type Connection,
  type Listener,
  type Network,
  NetworkFailed,
} from "../../../src/ports/network.ts";
import { hostPort } from "../../../src/protocol/addresses.ts";
import type { Millis } from "../../../src/protocol/units.ts";

/** Schedules a process's input: now, later or never. */
interface Entered {
  enter(run: () => void): void;
}

/** The delay before the first check whether a partition has healed. */
const RETRY_INTERVAL: Millis = 5;
/** The same delay when retransmissions back off. */
const FIRST_RETRANSMISSION: Millis = 200;

export class SocketNet {
  delay: (from: string, to: string) => Millis = () => 0.1;
  reaches: (from: string, to: string) => boolean = () => true;
  /** Whether lost data is retransmitted after 200 ms and then with exponential backoff, as in TCP. */
  backsOff = false;
  /** Called for every write of a process. `count` numbers the writes on a connection that it dialed. */
  onWrite: ((from: string, bytes: Uint8Array, count: number) => void) | undefined;
  readonly clock: Clock;
  readonly listeners = new Map<string, SocketListener>();
  readonly open = new Set<SocketEnd>();
  #lastPort = 40_000;
  #lastHost = 0;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Returns the network of a process on its own host. */
  process(name: string, clock: Clock & Entered): SocketProcess {
    return new SocketProcess(this, name, `10.0.0.${++this.#lastHost % 250 + 1}`, clock);
  }

  /** Resets the connections that `chosen` selects. Only their endpoints notice. */
  break(chosen: (from: string, to: string) => boolean = () => true): void {
    for (const end of [...this.open]) if (chosen(end.owner.name, end.other.owner.name)) end.reset();
  }

  port(): number {
    return ++this.#lastPort;
  }
}

export class SocketProcess implements Network {
  constructor(
    readonly net: SocketNet,
    readonly name: string,
    readonly host: string,
    readonly clock: Clock & Entered,
  ) {}

  /** Closes the sockets, as the kernel does for a dead process. */
  kill(): void {
    for (const listener of [...this.net.listeners.values()]) if (listener.owner === this) listener.close();
    for (const end of [...this.net.open]) if (end.owner === this) end.close();
  }

  addresses(): readonly string[] {
    return [this.host];
  }

  certificates(): readonly never[] {
    return [];
  }

  listen({ host, port }: Address): Promise<Listener> {
    const address = { host, port: port || this.net.port() };
    const name = hostPort(this.host, address.port);
    if (this.net.listeners.has(name)) return Promise.reject(new NetworkFailed("EADDRINUSE", `${name} is taken`));
    const listener = new SocketListener(this, address, name);
    this.net.listeners.set(name, listener);
    return Promise.resolve(listener);
  }

  resolve(host: string): Promise<readonly string[]> {
    return Promise.resolve([host]);
  }

  async dial(to: Address, { timeout } = { timeout: 0 }): Promise<Connection> {
    const { net } = this;
    const way = () => net.listeners.get(hostPort(to.host, to.port));
    const other = way()?.owner.name ?? "";
    if (net.backsOff && !(net.reaches(this.name, other) && net.reaches(other, this.name))) {
      await this.#sleep(timeout);
      throw new NetworkFailed("ETIMEDOUT", `no reply from ${hostPort(to.host, to.port)}`);
    }
    await this.#sleep(net.delay(this.name, way()?.owner.name ?? ""));
    const listener = way();
    if (listener === undefined || !net.reaches(this.name, listener.owner.name)) {
      throw new NetworkFailed("ECONNREFUSED", `nobody listens on ${hostPort(to.host, to.port)}`);
    }
    const near = new SocketEnd(this, { host: this.host, port: net.port() }, to, true);
    const far = new SocketEnd(listener.owner, to, near.local, false);
    near.other = far;
    far.other = near;
    net.open.add(near).add(far);
    listener.owner.clock.enter(() => listener.take(far));
    return near;
  }

  secureServer(): Promise<Connection> {
    return Promise.reject(new NetworkFailed("ENOTSUP", "there is no TLS here"));
  }

  secureClient(): Promise<Connection> {
    return Promise.reject(new NetworkFailed("ENOTSUP", "there is no TLS here"));
  }

  #sleep(duration: Millis): Promise<void> {
    return new Promise((resolve) => this.clock.wakeAt(this.clock.now() + duration, resolve));
  }
}

class SocketListener implements Listener {
  readonly #arrived: Connection[] = [];
  #waiting: ((connection: Connection | undefined) => void) | undefined;
  #isClosed = false;

  constructor(readonly owner: SocketProcess, readonly address: Address, readonly name: string) {}

  take(connection: Connection): void {
    if (this.#isClosed) return void connection.close();
    this.#arrived.push(connection);
    this.#hand();
  }

  accept(): Promise<Connection | undefined> {
    return new Promise((resolve) => {
      this.#waiting = resolve;
      this.#hand();
    });
  }

  close(): void {
    this.#isClosed = true;
    this.owner.net.listeners.delete(this.name);
    this.#hand();
  }

  #hand(): void {
    if (this.#waiting === undefined || (this.#arrived.length === 0 && !this.#isClosed)) return;
    const waiting = this.#waiting;
    this.#waiting = undefined;
    waiting(this.#arrived.shift());
  }
}

class SocketEnd implements Connection {
  other!: SocketEnd;
  /** Incoming data in transit, with its arrival time. `undefined` marks the end of the stream. */
  readonly #coming: { readonly at: Millis; readonly bytes: Uint8Array | undefined }[] = [];
  readonly #arrived: Uint8Array[] = [];
  #hasEnded = false;
  #isClosed = false;
  #isPumping = false;
  #pause: Millis = 0;
  #writes = 0;
  #wake: (() => void) | undefined;

  constructor(
    readonly owner: SocketProcess,
    readonly local: Address,
    readonly remote: Address,
    readonly hasDialled: boolean,
  ) {}

  async read(into: Uint8Array): Promise<number> {
    while (this.#arrived.length === 0) {
      if (this.#isClosed || this.#hasEnded) return 0;
      await new Promise<void>((resolve) => this.#wake = resolve);
    }
    const first = this.#arrived[0]!;
    const count = Math.min(first.length, into.length);
    into.set(first.subarray(0, count));
    if (count === first.length) this.#arrived.shift();
    else this.#arrived[0] = first.subarray(count);
    return count;
  }

  write(bytes: Uint8Array): Promise<void> {
    if (this.#isClosed || this.#hasEnded) return Promise.reject(new NetworkFailed("EPIPE", "the connection is closed"));
    if (this.hasDialled) this.owner.net.onWrite?.(this.owner.name, bytes, ++this.#writes);
    const sent = bytes.slice();
    // A write of a frozen process takes effect when it resumes.
    this.owner.clock.enter(() => this.other.#expect(sent));
    return Promise.resolve();
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.owner.net.open.delete(this);
    this.other.#expect(undefined);
    this.#stir();
  }

  /** Breaks the connection. Data in transit is lost. */
  reset(): void {
    for (const end of [this, this.other]) {
      end.#coming.length = 0;
      end.#hasEnded = true;
      end.owner.net.open.delete(end);
      end.owner.clock.enter(() => end.#stir());
    }
  }

  #expect(bytes: Uint8Array | undefined): void {
    const { net } = this.owner;
    const last = this.#coming.at(-1)?.at ?? 0;
    this.#coming.push({
      at: Math.max(last, net.clock.now() + net.delay(this.other.owner.name, this.owner.name)),
      bytes,
    });
    this.#pump();
  }

  #pump(): void {
    const first = this.#coming[0];
    if (this.#isPumping || first === undefined) return;
    this.#isPumping = true;
    const { net, clock } = this.owner;
    const now = net.clock.now();
    net.clock.wakeAt(first.at > now ? first.at : now, () => this.#arrive(net, clock));
  }

  #arrive(net: SocketNet, clock: Entered): void {
    const isCut = !net.reaches(this.other.owner.name, this.owner.name);
    if (isCut && this.#coming.length > 0) {
      this.#pause = net.backsOff ? Math.max(2 * this.#pause, FIRST_RETRANSMISSION) : RETRY_INTERVAL;
      return void net.clock.wakeAt(net.clock.now() + this.#pause, () => this.#arrive(net, clock));
    }
    this.#pause = 0;
    this.#isPumping = false;
    const first = this.#coming.shift();
    if (first === undefined) return;
    clock.enter(() => {
      if (first.bytes === undefined) this.#hasEnded = true;
      else this.#arrived.push(first.bytes);
      this.#stir();
    });
    this.#pump();
  }

  #stir(): void {
    const wake = this.#wake;
    this.#wake = undefined;
    wake?.();
  }
}
