/** One configured bridge: it keeps a line to its remote, and reports its state. */
import type { Cancel } from "../../../ports/clock.ts";
import type { BridgeProblem, BridgeStatus } from "../../../ports/mqtt_bridges.ts";
import { NetworkFailed } from "../../../ports/network.ts";
import { required } from "../../../protocol/assert.ts";
import type { BridgeSettings, BridgeUrl } from "../../../protocol/bridge_settings.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { Session } from "../session.ts";
import { Backlog } from "./backlog.ts";
import { type BridgeBroker, type BridgeContext, Obstacle, type Terms } from "./context.ts";
import { Line, type LineEnd, type LineState } from "./line.ts";
import { BridgeLimit } from "./queue_limit.ts";
import { SendState } from "./sender.ts";
import { StreamFeed } from "./stream_feed.ts";

/** It is short, so that a remote is found soon after a long outage. */
const LONGEST_DELAY: Millis = 15_000;
const LONGEST_REPEAT_DELAY: Millis = 30_000;
/** A connection that has lasted this long resets the delay. */
const STABLE_TIME: Millis = 10_000;
/** Lost messages are logged once in this time, and `doctor` reports them for the second. */
const DROP_LOG_INTERVAL: Millis = 60_000, DROP_REPORT_TIME: Millis = 900_000;
const FIRST_ATTEMPT: BridgeProblem = { cause: "the first attempt has not ended", remedy: "Wait a moment." };

export class Bridge {
  readonly settings: BridgeSettings;
  readonly #context: BridgeContext;
  readonly #state: LineState;
  readonly #dialing: Obstacle;
  readonly #limit: BridgeLimit;
  readonly #backlog: Backlog;
  readonly #feeds: readonly StreamFeed[];
  #line: Line | undefined;
  #remote = "";
  /** Ends the wait or the dial in progress. */
  #cancel: Cancel = () => {};
  #dropLoggedAt: Millis = -Infinity;
  #isClosed = false;

  constructor(broker: BridgeBroker, settings: BridgeSettings, session: Session) {
    const { parts, parts: { host: { random }, traffic } } = broker;
    const counters = (traffic.bridges ??= new Map()).get(settings.name) ?? { sent: 0, received: 0, dropped: 0 };
    traffic.bridges.set(settings.name, counters);
    const context = this.#context = {
      ...{ ...broker, settings, session, counters },
      dropped: (why: BridgeProblem, count = 1) => this.#dropped(why, count),
      warn: (text: string) => parts.warn(`${this.#label}: ${text}`),
      backlog: () => {
        const { backlog: count, oldestAge } = this.status;
        return { count, oldestAge };
      },
    };
    this.settings = settings;
    this.#state = {
      sending: new SendState(context),
      receiving: new Obstacle(random, LONGEST_REPEAT_DELAY),
      isSubscribed: false,
      freed: 0,
    };
    this.#dialing = new Obstacle(random, LONGEST_DELAY);
    this.#limit = session.limit = new BridgeLimit(context);
    this.#backlog = new Backlog(parts, session.queue);
    this.#feeds = settings.streams.map((name) => new StreamFeed(context, name));
    // The remote must not get a subscription that the session's record lacks.
    parts.log.after(() => this.#keepConnected().catch(parts.failed));
  }

  get status(): BridgeStatus {
    const { settings: { name, account, maxBytes, discardsOld }, session: { queue }, parts } = this.#context;
    const { sent, received, dropped, lastDrop } = this.#context.counters;
    const { sending, receiving } = this.#state;
    const isConnected = this.#line?.terms !== undefined;
    const obstacles = [queue.count > 0 ? sending : undefined, receiving, ...this.#feeds].map((each) => each?.problem);
    return {
      ...{ name, account, maxBytes, discardsOld, sent, received, dropped, remote: this.#remote },
      state: isConnected ? "connected" : "disconnected",
      error: isConnected ? undefined : this.#dialing.problem ?? FIRST_ATTEMPT,
      obstacles: [...obstacles.filter((each) => each !== undefined), ...this.#line?.obstacles ?? []],
      backlog: this.#feeds.reduce((sum, { waiting }) => sum + waiting, queue.count),
      queuedBytes: queue.bytes,
      isFull: this.#limit.isFull,
      lacksMemory: queue.lacksMemory,
      oldestAge: Math.max(this.#backlog.oldestAge, ...this.#feeds.map(({ oldestAge }) => oldestAge)),
      recentDrop: lastDrop !== undefined && parts.clock.now() - lastDrop.at < DROP_REPORT_TIME ? lastDrop : undefined,
    };
  }

  /** Called about once a second. */
  maintain(): void {
    this.#line?.maintain();
    this.#backlog.maintain();
    for (const feed of this.#feeds) feed.maintain();
  }

  close(): void {
    this.#isClosed = true;
    this.#cancel();
    this.#line?.close({ cause: "the bridge has stopped", remedy: "" });
    for (const feed of this.#feeds) feed.close();
    this.#context.session.limit = undefined;
  }

  get #label(): string {
    return `MQTT: bridge ${JSON.stringify(this.settings.name)}`;
  }

  async #keepConnected(): Promise<void> {
    const { urls, version: configured } = this.settings;
    const { clock } = this.#context.parts;
    let [place, version] = [0, configured ?? 5];
    while (!this.#isClosed) {
      const url = required(urls[place % urls.length], "a URL of the bridge");
      const end = await this.#connect(url, version);
      const { acceptedAt } = end;
      if (this.#isClosed) return;
      if (end.kind === "repeat") continue;
      if (end.kind === "version" && configured === undefined && version === 5) {
        version = 4;
        continue;
      }
      if (acceptedAt === undefined) [place, version] = [place + 1, configured ?? 5];
      else if (clock.now() - acceptedAt >= STABLE_TIME) this.#dialing.clear();
      const { cause, remedy } = end;
      const problem = { cause: urls.length > 1 ? `${url.name}: ${cause}` : cause, remedy };
      const isFirstRound = this.#dialing.failures < urls.length;
      const isNew = this.#dialing.failed(clock.now(), problem) && (isFirstRound || urls.length === 1);
      if (acceptedAt !== undefined) this.#context.warn(`the connection to ${url.name} has ended: ${cause}`);
      else if (isNew) this.#context.warn(`cannot connect to ${url.name}: ${cause}`);
      await new Promise<void>((resolve) => this.#cancel = clock.wakeAt(this.#dialing.retryAt, resolve));
    }
  }

  /** Resolves when the attempt or its connection has ended. */
  async #connect(url: BridgeUrl, version: 4 | 5): Promise<LineEnd & { readonly acceptedAt?: Millis | undefined }> {
    const { host, clock } = this.#context.parts;
    this.#remote = url.name;
    const dialing = host.dial(this.settings.name, url);
    this.#cancel = dialing.abort;
    let acceptedAt: Millis | undefined;
    try {
      const connection = await dialing.connection;
      this.#line = new Line(this.#context, this.#state, { connection, version }, (terms) => {
        acceptedAt = clock.now();
        this.#connected(terms);
      });
      if (this.#isClosed) this.close();
      return { ...await this.#line.run(), acceptedAt };
    } catch (error) {
      if (!(error instanceof NetworkFailed)) throw error;
      const keys = /tls|certificate/i.test(error.message) ? '"url" and "tls"' : '"url"';
      return { cause: error.message, remedy: `Check the line, the remote broker, and ${keys} of the bridge.` };
    } finally {
      this.#line = undefined;
    }
  }

  #connected({ version, qos, isPresent }: Terms): void {
    const { parts, sessions, session: { queue, record } } = this.#context;
    const terms = `MQTT ${version === 5 ? "5" : "3.1.1"} and QoS ${qos}`;
    parts.notice(`${this.#label} is connected to ${this.#remote} with ${terms}; ${queue.count} messages are queued`);
    if (record.bridge?.hasConnected !== true) {
      return parts.schedule(() => {
        if (this.#isClosed || record.bridge === undefined || !parts.log.isWritable) return;
        sessions.saveBridge(record.clientId, { ...record.bridge, hasConnected: true });
      });
    }
    if (isPresent) return;
    this.#context.warn(
      "the remote has lost its session, with the messages that waited there for this host. " +
        "The bridge subscribes again, and repeats what is unacknowledged",
    );
  }

  #dropped(why: BridgeProblem, count: number): void {
    const { counters, parts: { clock } } = this.#context;
    const now = clock.now();
    counters.dropped += count;
    counters.lastDrop = { ...why, at: now };
    if (now - this.#dropLoggedAt < DROP_LOG_INTERVAL) return;
    this.#dropLoggedAt = now;
    this.#context.warn(`it drops messages, ${counters.dropped} so far: ${why.cause}`);
  }
}
