/** The in-process buses of one server, and the account and user that they are logged in as. */
import type { MessageBus, NatsEndpoint } from "../../ports/message_bus.ts";
import { hostPort } from "../../protocol/addresses.ts";
import type { AccountRegistry } from "./accounts/account_registry.ts";
import type { BusHost, Suspension } from "./bus/bus_host.ts";
import type { ClientPorts } from "./client_ports.ts";
import { Client } from "./clients/mod.ts";
import { type Account, RaftGuard } from "./delivery/mod.ts";
import { newNonce } from "./identity.ts";
import { InProcessBus } from "./bus/in_process_bus.ts";
import { JetStreamGrants } from "./accounts/jetstream_grants.ts";
import type { Message } from "./messages/message.ts";
import type { StoredReads } from "./output/mod.ts";
import { hasNoCredentials, type OwnLogin } from "./security/mod.ts";
import { ServerComponent } from "./server_component.ts";

export class LocalBuses extends ServerComponent implements BusHost {
  readonly all = new Set<InProcessBus>();
  /** Anonymous in the global account until {@link logIn}. */
  own: BusHost["own"];
  readonly jetStream: JetStreamGrants;
  readonly #describe: (origin: object) => object | undefined;
  readonly #accounts: AccountRegistry;
  readonly #ports: () => ClientPorts;
  /** The last warning about the account's JetStream claims, so that it is logged once. */
  #warning = "";
  readonly #load: (account: string) => void;
  /** Whether the store may hold streams of other accounts. It never becomes false, because their data stays. */
  #isShared = false;
  #raftPrefix: string | undefined;
  /** The user that the streaming options name; `undefined` if they name none. */
  #nodeUser: string | undefined;

  /** `load` fetches an account's JWT in operator mode. */
  constructor(
    server: ServerComponent,
    accounts: AccountRegistry,
    ports: () => ClientPorts,
    load: (account: string) => void,
    describe: (origin: object) => object | undefined,
    readonly isMember: (serverId: string) => boolean,
    readonly storedReads: () => StoredReads,
  ) {
    super(server);
    this.#describe = describe;
    this.#load = load;
    this.#accounts = accounts;
    this.#ports = ports;
    this.own = { account: accounts.global, user: "" };
    this.jetStream = new JetStreamGrants({
      accounts: accounts.all,
      options: () => this.options,
      streaming: () => this.own.account.name,
    });
  }

  /** For example `nats://127.0.0.1:4222`. */
  get url(): string {
    const { host, port } = this.#ports().address;
    return `nats://${hostPort(host, port)}`;
  }

  /** The interface on which other nodes reach this server: the route port's, or else the client port's. */
  get way(): NatsEndpoint {
    const { cluster, host, tls } = this.options;
    return { host: cluster?.host ?? host, encrypted: tls !== undefined || cluster?.tls !== undefined };
  }

  /** Opens a bus. Monitoring shows a `listed` bus among the connections. */
  open(name: string, listed: boolean, inboxes?: string): MessageBus {
    const bus = new InProcessBus(name, listed ? this.nextConnectionId() : 0, this, { inboxes });
    this.all.add(bus);
    return bus;
  }

  /** Opens a listed bus for the Raft subjects that begin with `prefix`. Replies to it, such as snapshots, use them too. */
  openForRaft(name: string, prefix: string): MessageBus {
    this.#raftPrefix = prefix;
    this.applyAccount();
    return this.open(name, true, `${prefix}inbox.`);
  }

  /** See {@link MessageBus.inAccount}. */
  openBranch(root: InProcessBus, account: string): InProcessBus {
    const bus = new InProcessBus(root.name, 0, this, { branch: { root, account: this.#accounts.get(account) } });
    this.all.add(bus);
    if (account !== this.options.systemAccount) {
      this.#load(account);
      this.#share();
    }
    return bus;
  }

  requesterOf({ requester, origin }: Message, account: string): object | undefined {
    if (requester !== undefined || origin === undefined) return requester;
    const view = this.#describe(origin);
    // A stream import or a service's reply shares nothing about its publisher.
    return view !== undefined && "acc" in view && view.acc === account ? view : undefined;
  }

  busClosed(bus: InProcessBus): void {
    if (this.all.delete(bus)) this.totals.add(bus);
  }

  /**
   * Moves all present and future buses to the account that `login` proves. A login without credentials gets the first
   * account that has users, or with an operator the system account. Returns `false`, and changes nothing, if the login is refused. The user's permissions do not
   * apply to buses.
   */
  async logIn(login: OwnLogin): Promise<boolean> {
    const nonce = newNonce(this.random);
    const request = { user: "", password: "", token: "", nkey: "", signature: "", ...login.respond(nonce) };
    const { certificate, homes = [] } = login;
    const { operators, jetstream } = this.options;
    const isAnonymous = hasNoCredentials(request) &&
      (operators === undefined ? certificate === undefined : jetstream === true && !request.jwt);
    // An anonymous login is admitted below, whatever the port decides.
    const explain = (reason: string) =>
      isAnonymous ? undefined : this.log.error(`The login of streaming is refused: ${reason}`);
    const admission = await this.#ports().authenticator.check({ request, nonce, certificate, explain }) ??
      (isAnonymous ? { account: this.#candidates[0]!, user: "" } : undefined);
    if (admission === undefined) return false;
    const isAtHome = !isAnonymous || homes.length === 0 || homes.includes(admission.account.name);
    const own = isAtHome ? admission : { account: this.#accounts.get(homes[0]), user: "" };
    if (login.owner !== undefined && own.account.name !== login.owner) return false;
    if (login.isBarred?.(own.account.name) === true) return false;
    this.own = own;
    this.#nodeUser = isAnonymous || own.user === "" ? undefined : own.user;
    if (own.account.name !== this.options.systemAccount) this.#load(own.account.name);
    this.applyAccount();
    return true;
  }

  /** Applies the current account to the buses, and the accounts' current JetStream settings. */
  applyAccount(): void {
    if (this.#isShared || this.jetStream.mayIncludeOthers) this.#share();
    for (const bus of this.all) bus.enterAccount();
    this.jetStream.changed();
    const { name, configured } = this.own.account;
    const isWithheld = configured?.options.jwt !== undefined && name !== this.options.systemAccount &&
      this.options.isJetStreamOff !== true && this.lacksJetStream(this.own.account);
    const warning = isWithheld
      ? `JetStream is off for account "${name}", because its JWT grants no storage: ` +
        'run "nsc edit account --js-disk-storage -1" and push the account'
      : "";
    if (warning !== "" && warning !== this.#warning) this.log.warn(warning);
    this.#warning = warning;
  }

  /** Guards the Raft traffic, and connects the branch in the system account. */
  #share(): void {
    const isNode = (connection: object | undefined) =>
      connection instanceof InProcessBus || (connection instanceof Client && connection.user === this.#nodeUser);
    if (this.#raftPrefix !== undefined) {
      this.delivery.guard = new RaftGuard(this.own.account.name, this.#raftPrefix, isNode);
    }
    if (this.#isShared) return;
    this.#isShared = true;
    for (const bus of this.all) bus.enterAccount();
  }

  /** Whether the server has JetStream, but not for this account. */
  lacksJetStream({ name }: Account): boolean {
    return this.options.jetstream === true && this.jetStream.limitsOf(name) === undefined;
  }

  /** The streaming account's streams keep storing without JetStream, because STAN clients may share them. */
  suspension(branch: Account | undefined): Suspension {
    if (branch === undefined) return this.lacksJetStream(this.own.account) ? "api" : "none";
    const isServed = branch.name === this.options.systemAccount ? this.#isShared : !this.lacksJetStream(branch);
    return isServed && branch !== this.own.account ? "none" : "all";
  }

  /** The names of the accounts whose users cannot reach the buses. */
  get otherAccounts(): readonly string[] {
    return this.#candidates.filter((account) => account !== this.own.account).map(({ name }) => name);
  }

  /** Whether any client may publish to a subject in the buses' account. */
  isReachable(subject: string): boolean {
    return this.#ports().authenticators.some((authenticator) =>
      authenticator.someoneMayPublish(subject, this.own.account)
    );
  }

  /** The accounts that streaming could serve: those with users, except the system account. */
  get #candidates(): readonly Account[] {
    if (this.options.operators !== undefined) return [this.#accounts.get(this.options.systemAccount)];
    const accountsWithUsers = this.#ports().authenticators.flatMap((authenticator) => authenticator.accountsWithUsers);
    const candidates = [...new Set(accountsWithUsers)].filter(({ name }) => name !== this.options.systemAccount);
    return candidates.length > 0 ? candidates : [this.#accounts.global];
  }
}
