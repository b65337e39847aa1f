/**
 * JetStream for all accounts. Each account has its own {@link AccountJetStream}, which gets a bus in that account and a
 * view of the state with only that account's streams. It therefore cannot receive, find or send anything of another
 * account. All of them share the journal, the store and the publisher.
 *
 * - An account with streams always has a service, even after it has lost JetStream. Its bus is then disconnected, but
 *   retention goes on and its streams can be backed up.
 * - An idle account, which has no streams and has sent no recent request, has only a subscription to the API.
 */
import type { JetStreamAccounts } from "../../ports/jetstream_accounts.ts";
import type { BusSubscription, MessageBus } from "../../ports/message_bus.ts";
import { accountOfChannel, STREAMING_ACCOUNT } from "../../protocol/jetstream/account_channels.ts";
import { UNLIMITED_ACCOUNT } from "../../protocol/jetstream/account_limits.ts";
import type { Steps } from "../../protocol/steps.ts";
import { andThen, type Awaitable, isLater, type Millis, type Nanos } from "../../protocol/units.ts";
import type { StreamEffect } from "../../streaming/mod.ts";
import { Timers } from "../replica/mod.ts";
import type { PlainReplies, PublishBatch } from "../publish/mod.ts";
import { usageOf } from "./limits/account_quota.ts";
import { apiPrefixes } from "./api/api_subjects.ts";
import { type AccountDependencies, AccountJetStream } from "./jetstream.ts";
import { jetStreamPage, type PageQuery, type ShownAccount } from "./page.ts";
import type { StreamSource } from "../../protocol/jetstream/mod.ts";
import type { ServerInspector } from "./page_inspector.ts";
import { ServerAdvisories } from "./server_advisories.ts";
import type { StreamLoader } from "./load/stream_loader.ts";

export interface JetStreamDependencies extends AccountDependencies {
  /** Absent: only the streaming account has JetStream, without limits. */
  readonly accounts?: JetStreamAccounts | undefined;
  /** The name of the NATS server; empty if it has none. */
  readonly serverName?: string;
  /** The NATS server's name, which by default is its id. */
  readonly natsName?: () => string;
  /** Opens a bus in an account other than the streaming account. */
  readonly busIn: (account: string) => MessageBus;
}

interface IdleAccount {
  readonly bus: MessageBus;
  readonly subscriptions: readonly BusSubscription[];
}

/** What the service of an account other than the streaming account owns. */
interface Tenancy {
  readonly bus: MessageBus;
  readonly timers: Timers;
  /** The number of requests received when the account was last seen in use, and that time. */
  received: number;
  usedAt: Millis;
}

/** Longer than any request, restore or buffered request of a follower lasts without a stream. */
const IDLE_AFTER: Millis = 60_000;

export class JetStream {
  readonly #deps: JetStreamDependencies;
  /** By account, where the streaming account is {@link STREAMING_ACCOUNT}. */
  readonly #services = new Map<string, AccountJetStream>();
  readonly #idle = new Map<string, IdleAccount>();
  readonly #tenancies = new Map<string, Tenancy>();
  /** The request counters of the accounts that have become idle. */
  readonly #counters = new Map<string, ShownAccount["api"]>();
  readonly #ready = Promise.withResolvers<void>();
  readonly #advisories: ServerAdvisories;
  /** Resolves at the next call of {@link lead} or {@link follow}. */
  #roleChange = Promise.withResolvers<void>();
  #isListening = false;
  #isLeading = false;
  #leaderSince: Nanos = 0n;
  #skipsPublishes = false;
  #isStopped = false;

  constructor(deps: JetStreamDependencies) {
    this.#deps = deps;
    this.#advisories = new ServerAdvisories({
      ...deps,
      announceLoss: () => this.#announceLoss(),
    });
    this.#serviceOf(STREAMING_ACCOUNT);
    deps.accounts?.onChange(() => this.#followAccounts());
    deps.publisher.writes.rules = {
      refusalToGrow: (stream, size) => this.#serviceOf(stream.account).refusalToGrow(stream, size),
      republish: (publish, outcome) => {
        const channel = deps.machine.state.channels.get(publish.channel);
        if (channel?.stream?.config.republish === undefined) return;
        this.#services.get(channel.stream.account)?.republish(channel, publish, outcome);
      },
    };
    const flush = () => andThen(deps.publisher.flush(), () => this.flushAcks());
    // A new leader first removes what has expired.
    deps.journal.followerReads?.beforeRead(() => this.#isLeading ? flush() : this.#roleChange.promise);
    deps.publisher.setPlainReplies({
      committed: (batch, outcomes) => this.#repliersTo(batch).forEach((each) => each.committed(batch, outcomes)),
      failed: (batch, text) => this.#repliersTo(batch).forEach((each) => each.failed(batch, text)),
      reply: (channel, subject, outcome) =>
        this.#services.get(accountOfChannel(channel))?.replies.reply(channel, subject, outcome),
    });
  }

  /** Commits the acks that retention has not seen yet. */
  flushAcks(): Awaitable<void> {
    const flushes = [...this.#services.values()].map((service) => service.flushAcks());
    if (flushes.some(isLater)) return Promise.all(flushes).then(() => {});
  }

  /** Resolves once this server receives client requests, as leader or as follower. */
  get ready(): Promise<void> {
    return this.#ready.promise;
  }

  /** In a cluster, subscribes to publishes, requests and acks. A follower buffers them. */
  listen(): void {
    this.#isListening = true;
    for (const service of this.#services.values()) service.listen();
    this.#followAccounts();
    this.#ready.resolve();
  }

  /** Called after a snapshot has replaced the state. */
  restored(): void {
    for (const service of this.#services.values()) service.restored();
    this.#followAccounts();
  }

  /** While `true`, this follower does not buffer publishes to streams; the preferred successor does. */
  skipPublishes(skipsPublishes: boolean): void {
    this.#skipsPublishes = skipsPublishes;
    for (const service of this.#services.values()) service.skipPublishes(skipsPublishes);
  }

  /** Removes the messages whose TTL has ended. A standalone server repeats this when it has rebuilt its indexes. */
  async expireTtls(isOver: () => boolean): Promise<void> {
    for (const service of [...this.#services.values()]) await service.expireTtls(isOver);
  }

  /** Does the slow part of {@link lead} in advance. The machine must be leading. */
  *prepareToLead(): Steps {
    for (const service of this.#services.values()) yield* service.prepareToLead();
  }

  /** Called when this server becomes leader. */
  lead(): void {
    this.#setLeading(true);
    this.#leaderSince = this.#deps.clock.wall();
    for (const service of [...this.#services.values()]) service.lead();
    this.#followAccounts();
    this.#advisories.elected();
    void Promise.all(this.#services.values().map(({ ready }) => ready)).then(() => this.#ready.resolve());
  }

  /** Called when this server stops leading. */
  follow(): void {
    this.#setLeading(false);
    for (const service of this.#services.values()) service.follow();
    for (const { timers } of this.#tenancies.values()) timers.clear();
  }

  #setLeading(isLeading: boolean): void {
    this.#isLeading = isLeading;
    this.#roleChange.resolve();
    this.#roleChange = Promise.withResolvers();
  }

  /** Must be called before the store is closed. */
  stop(): void {
    this.#isStopped = true;
    this.#isLeading = this.#isListening = false;
    for (const account of [...this.#idle.keys()]) void this.#takeIdle(account)?.close();
    for (const service of this.#services.values()) service.stop();
    for (const { timers } of this.#tenancies.values()) timers.clear();
    this.#ready.resolve();
  }

  /** Called about once a second. */
  maintain(): void {
    for (const service of this.#services.values()) service.maintain();
    this.#advisories.maintain();
    const { machine: { state }, clock } = this.#deps;
    const now = clock.now();
    for (const [account, tenancy] of this.#tenancies) {
      const { received } = this.#services.get(account)!.api;
      if (state.accounts.has(account) || received !== tenancy.received) tenancy.usedAt = Math.max(tenancy.usedAt, now);
      tenancy.received = received;
      if (now - tenancy.usedAt >= IDLE_AFTER) this.#makeIdle(account, tenancy);
    }
  }

  /** Called after each health check. */
  setOutOfSpace(isOutOfSpace: boolean): void {
    this.#advisories.setOutOfSpace(isOutOfSpace);
  }

  onStreams(effect: StreamEffect): void {
    const channel = "consumer" in effect ? effect.consumer.sub.channel : effect.channel;
    this.#serviceOf(accountOfChannel(typeof channel === "string" ? channel : channel.name)).onStreams(effect);
  }

  /** Returns `/jsz` without its header fields. */
  page(query: PageQuery): Promise<object> {
    return jetStreamPage(this.#deps, this.#shownAccounts(), query);
  }

  /** Returns the loader for the account of this name; by default, for the streaming account. */
  loaderOf(name = STREAMING_ACCOUNT): StreamLoader {
    const { loader } = this.#serviceOf(this.#keyOf(name));
    // The caller may keep the loader, and a later service would delete the streams that it is loading.
    const tenancy = this.#tenancies.get(this.#keyOf(name));
    if (tenancy !== undefined) tenancy.usedAt = Infinity;
    return loader;
  }

  /** Makes a source copy its origin from the beginning. Returns why that is not possible now. */
  resetSource(channel: string, source: StreamSource, id: string): Promise<string | undefined> {
    return this.#serviceOf(accountOfChannel(channel)).mirrors.startOver(channel, source, id);
  }

  /** Whether the account of this name has JetStream. */
  isEnabled(name: string): boolean {
    const { accounts } = this.#deps;
    return accounts === undefined || accounts.limitsOf(name) !== undefined;
  }

  /** For the status page and the health check. */
  get inspector(): ServerInspector {
    const of = (channel: { readonly name: string }) => this.#serviceOf(accountOfChannel(channel.name)).inspector;
    const named = (account: string) => this.#services.get(this.#keyOf(account))?.inspector;
    return {
      contents: (channel) => of(channel).contents(channel),
      sources: (channel) => of(channel).sources(channel),
      askOrigins: (channel) => of(channel).askOrigins(channel),
      waitingPulls: (consumer) => of(consumer.sub.channel).waitingPulls(consumer),
      ackedAt: (consumer) => of(consumer.sub.channel).ackedAt(consumer),
      hasSubscriber: (consumer) => of(consumer.sub.channel).hasSubscriber(consumer),
      storeLimits: this.#deps.storeLimits,
      accounts: () =>
        this.#shownAccounts().map(({ name, limits, deps }) => ({
          ...{ name, limits },
          ...usageOf(deps?.machine.state.streams.values() ?? []),
        })).filter(({ streams }) => streams > 0),
      hasStream: (account, name) => named(account)?.hasStream(name) === true,
      hasConsumer: (account, stream, name) => named(account)?.hasConsumer(stream, name) === true,
    };
  }

  /** Returns the accounts that have JetStream or streams, sorted by name. */
  #shownAccounts(): ShownAccount[] {
    const { accounts, machine: { state } } = this.#deps;
    const stored = [...state.accounts].filter(([, { streams }]) => streams.size > 0).map(([key]) => this.#nameOf(key));
    const hasStreams = new Set(stored);
    return [...new Set([...accounts?.names() ?? [STREAMING_ACCOUNT], ...stored])].sort().map((name) => ({
      name,
      limits: accounts === undefined ? UNLIMITED_ACCOUNT : accounts.limitsOf(name),
      deps: (hasStreams.has(name) ? this.#serviceOf(this.#keyOf(name)) : this.#services.get(this.#keyOf(name)))
        ?.pageDeps,
      api: this.#services.get(this.#keyOf(name))?.api ?? this.#counters.get(name) ?? { total: 0, errors: 0 },
    }));
  }

  *#announceLoss(): Steps {
    for (const service of this.#services.values()) yield* service.announce("quorum_lost");
  }

  #keyOf(name: string): string {
    return name === this.#deps.accounts?.streaming ? STREAMING_ACCOUNT : name;
  }

  #nameOf(key: string): string {
    return key === STREAMING_ACCOUNT ? this.#deps.accounts?.streaming ?? key : key;
  }

  #followAccounts(): void {
    const { accounts, machine } = this.#deps;
    if (this.#isStopped || !(this.#isListening || this.#isLeading)) return;
    for (const account of machine.state.accounts.keys()) this.#serviceOf(account);
    const enabled = new Set([...accounts?.names() ?? []].map((name) => this.#keyOf(name)));
    for (const account of [...this.#idle.keys()]) if (!enabled.has(account)) void this.#takeIdle(account)?.close();
    for (const account of enabled) if (!this.#services.has(account) && !this.#idle.has(account)) this.#await(account);
  }

  /** The new subscription precedes the end of the old ones, so that other servers never lose interest in the API. */
  #makeIdle(account: string, { bus, timers }: Tenancy): void {
    const service = this.#services.get(account)!;
    this.#counters.set(account, { total: service.api.total, errors: service.api.errors });
    this.#services.delete(account);
    this.#tenancies.delete(account);
    if (this.isEnabled(account)) this.#await(account);
    service.stop();
    timers.clear();
    void bus.close();
  }

  /** Subscribes to the account's next request. */
  #await(account: string): void {
    const bus = this.#deps.busIn(account);
    const subscriptions = apiPrefixes(this.#deps.domain).map((prefix) =>
      bus.subscribe(`${prefix}>`, (message) => this.#serviceOf(account).receive(message, prefix))
    );
    this.#idle.set(account, { bus, subscriptions });
  }

  /** Ends an idle account's subscriptions, and returns its bus. */
  #takeIdle(account: string): MessageBus | undefined {
    const idle = this.#idle.get(account);
    this.#idle.delete(account);
    for (const subscription of idle?.subscriptions ?? []) subscription.unsubscribe();
    return idle?.bus;
  }

  #serviceOf(account: string): AccountJetStream {
    const known = this.#services.get(account);
    if (known !== undefined) return known;
    const { clock, busIn } = this.#deps;
    const own = account === STREAMING_ACCOUNT
      ? undefined
      : { bus: this.#idle.get(account)?.bus ?? busIn(account), timers: new Timers(clock) };
    const service = new AccountJetStream({
      ...this.#deps,
      ...own,
      ...this.#scopeOf(account),
      accountName: () => this.#nameOf(account),
      systemAccount: this.#deps.accounts?.system,
      overloaded: () => this.#advisories.overloaded(),
      leaderSince: () => this.#isLeading ? this.#leaderSince : undefined,
      unstored: this.#deps.publisher,
    });
    this.#services.set(account, service);
    if (own !== undefined) this.#tenancies.set(account, { ...own, received: 0, usedAt: clock.now() });
    Object.assign(service.api, this.#counters.get(account));
    this.#counters.delete(account);
    if (this.#skipsPublishes) service.skipPublishes(true);
    if (this.#isListening) service.listen();
    if (this.#isLeading) service.lead();
    this.#takeIdle(account);
    return service;
  }

  #scopeOf(account: string): Pick<AccountDependencies, "machine" | "accountLimits"> {
    const { machine, accounts } = this.#deps;
    return {
      machine: machine.forAccount(account),
      accountLimits: accounts && (() => accounts.limitsOf(this.#nameOf(account)) ?? UNLIMITED_ACCOUNT),
    };
  }

  /** A batch can hold the publishes of several accounts. Each service replies to its own. */
  #repliersTo({ channels }: PublishBatch): PlainReplies[] {
    return [...new Set(channels.map(accountOfChannel))].map((account) => this.#serviceOf(account).replies);
  }
}
