/** The source of accounts and users, which is either the options or an operator's JWTs, and the system account. */
import { sleep } from "../../ports/clock.ts";
import type { PasswordHasher } from "../../ports/password_hasher.ts";
import type { Millis } from "../../protocol/units.ts";
import type { AccountRegistry } from "./accounts/account_registry.ts";
import { AccountSetup } from "./accounts/account_setup.ts";
import { CalloutAuthorization } from "./accounts/callout_authorization.ts";
import type { EmbeddedNatsOptions, OperatorOptions } from "./embedded_nats_options.ts";
import { InProcessBus } from "./bus/in_process_bus.ts";
import type { LocalBuses } from "./local_buses.ts";
import {
  type AccountExchange,
  type AccountLoader,
  Callouts,
  type ClaimedAccounts,
  type OperatorMode,
} from "./operators/mod.ts";
import {
  type Authenticator,
  Authorization,
  type ConnectionType,
  HashQueue,
  ProxyAuthorization,
  type ServerKey,
} from "./security/mod.ts";
import type { ServerComponent } from "./server_component.ts";
import { SystemAccount, type SystemHost } from "./system_account/mod.ts";
import { required } from "../../protocol/assert.ts";

export interface AuthorityDependencies {
  readonly operatorMode: OperatorMode | undefined;
  readonly accounts: AccountRegistry;
  readonly buses: LocalBuses;
  readonly passwords: PasswordHasher | undefined;
  readonly key: ServerKey | undefined;
  requesterOf(origin: object, isShared: boolean): object | undefined;
  /** The account's JWT has changed or is gone, so its connections must be authorized again. */
  accountChanged(name: string): void;
  accountExpired(name: string): void;
}

const ACCOUNT_KEY = /^A[A-Z2-7]{55}$/;
const ACCOUNT_INFO = new TextEncoder().encode("$JS.API.INFO");
/** Half of the default authorization timeout. A server without JetStream never announces the API. */
const ANNOUNCEMENT_TIMEOUT: Millis = 1_000;
const ANNOUNCEMENT_POLL_INTERVAL: Millis = 5;

export class Authority {
  /** `undefined` until {@link openSystemAccount}, and on a server without one. */
  systemAccount: SystemAccount | undefined;
  readonly #server: ServerComponent & SystemHost;
  readonly #deps: AuthorityDependencies;
  readonly #setup: AccountSetup;
  readonly #callouts: Callouts;
  readonly #hashes: HashQueue | undefined;
  /** Set in operator mode only. */
  readonly #claims: ClaimedAccounts | undefined;
  readonly #loader: AccountLoader | undefined;
  readonly #announcements = new Map<string, Promise<void>>();
  #exchange: AccountExchange | undefined;

  constructor(server: ServerComponent & SystemHost, deps: AuthorityDependencies) {
    this.#server = server;
    this.#deps = deps;
    this.#hashes = deps.passwords && new HashQueue(deps.passwords, server.clock);
    this.#callouts = new Callouts(server, deps.key, ({ account, attempt, peer, user }, reason) => {
      const { id, name, lang, version: ver, kind, type } = peer;
      const client = { host: attempt.address, id, acc: account.name, user, name, lang, ver, kind, client_type: type };
      const event = this.systemAccount?.refusedByCallout(client, reason);
      if (event === undefined) return;
      server.delivery.fromClient(account.name, account.cache.find(event.buffer, 0, event.subjectEnd), event);
    });
    const { clock, random, log, delivery, measures, accounts, options } = server;
    const setup = this.#setup = new AccountSetup({
      memory: server.memory,
      ...{ clock, random, delivery, measures, accounts, requesterOf: deps.requesterOf },
      uniqueId: () => server.uniqueId(),
      account: (name) => deps.accounts.get(name),
      clusterName: () => server.cluster.name ?? "",
    }, () => server.options);
    setup.setAll(options.accounts ?? []);
    // A server that only provides monitoring pages admits nobody.
    const mode = options.operators === undefined || options.unused === true ? undefined : this.#operatorMode;
    this.#claims = mode && options.operators && new mode.ClaimedAccounts(this.#withClusterLookup(options.operators), {
      ...{ clock, log, systemAccount: options.systemAccount, recheckClients: deps.accountChanged },
      expired: (name) => {
        deps.accountExpired(name);
        this.#loader!.retry();
      },
      setAccounts: (changed, all) => setup.change(changed, all),
      isNeeded: (name) => this.#loader!.needs(name),
    });
    this.#loader = mode && this.#claims && new mode.AccountLoader(this.#claims, clock);
  }

  get #operatorMode(): OperatorMode {
    return required(this.#deps.operatorMode, "the code of operator mode");
  }

  /** Returns the authenticator for one kind of connection. `account` is for users that are not bound to one. */
  authenticatorOf(
    options: Pick<EmbeddedNatsOptions, "authorization" | "tls">,
    connectionType: ConnectionType = "STANDARD",
    account?: string,
  ): Authenticator {
    const users = this.#usersOf(options, connectionType, account);
    const proxies = options.authorization?.proxies;
    const isTrustedNow = (key: string) => this.#server.options.authorization?.proxies?.trusted.includes(key) === true;
    return proxies === undefined ? users : new ProxyAuthorization(users, proxies, isTrustedNow);
  }

  #usersOf(
    options: Pick<EmbeddedNatsOptions, "authorization" | "tls">,
    connectionType: ConnectionType,
    account: string | undefined,
  ): Authenticator {
    const { clock, options: { authorization } } = this.#server;
    const { accounts, buses } = this.#deps;
    if (this.#claims !== undefined) {
      return new this.#operatorMode.JwtAuthorization({
        ...{ clock, accounts: this.#claims, connectionType, reserved: authorization?.reserved },
        ...{ callouts: this.#callouts, totals: this.#server.totals, defaultSentinel: authorization?.defaultSentinel },
        served: (name) => this.#served(name),
        account: (name) => accounts.get(name),
      });
    }
    const local = new Authorization(options.authorization ?? {}, {
      ...{ clock, passwords: this.#hashes },
      account: (name) => accounts.get(name ?? account),
      mapCertificates: options.tls?.verifyAndMap === true,
      isOwn: (user) => user !== "" && user === buses.own.user,
    });
    const callout = options.authorization?.callout;
    return callout === undefined ? local : new CalloutAuthorization(local, callout, {
      ...{ clock, connectionType, callouts: this.#callouts },
      options: () => this.#server.options,
      account: (name) => accounts.get(name),
    });
  }

  /** Applies the server's current options. */
  reload(): void {
    const { accounts = [], operators } = this.#server.options;
    if (this.#claims === undefined) this.#setup.setAll(accounts);
    else void this.#claims.reload(this.#withClusterLookup(operators!)).then(() => this.#loader!.retry());
    this.openSystemAccount();
    this.systemAccount?.followJetStream();
  }

  /** Whether an account that is not loaded yet may have this name. */
  mayExist(name: string): boolean {
    return this.#claims !== undefined && ACCOUNT_KEY.test(name);
  }

  /** In operator mode, loads an account so that JetStream can serve it. */
  load(name: string): void {
    if (this.#server.options.jetstream === true && this.mayExist(name)) this.#loader!.need(name);
  }

  /**
   * Resolves when the other servers of the cluster serve the JetStream API in an account that this server has loaded. They
   * load it only when this server subscribes, and a request that the leader misses would time out.
   */
  #served(name: string): Promise<void> | undefined {
    if (this.#deps.buses.jetStream.limitsOf(name) === undefined) return undefined;
    if (!this.#announcements.has(name)) this.#announcements.set(name, this.#awaitAnnouncements(name));
    return this.#announcements.get(name);
  }

  async #awaitAnnouncements(name: string): Promise<void> {
    const { clock, routes } = this.#server;
    const { cache } = this.#deps.accounts.get(name);
    const deadline = clock.now() + ANNOUNCEMENT_TIMEOUT;
    const isServed = () => cache.find(ACCOUNT_INFO, 0, ACCOUNT_INFO.length).remotes.length >= routes.list().length;
    while (!isServed() && clock.now() < deadline) await sleep(clock, ANNOUNCEMENT_POLL_INTERVAL);
  }

  /** Starts serving the system account, if there is one and it is not served yet. */
  openSystemAccount(): void {
    const server = this.#server;
    const name = server.options.systemAccount;
    if (this.systemAccount !== undefined || name === undefined || server.options.unused === true) return;
    const { clock, turn, delivery, limits, violations } = server;
    const { accounts, buses } = this.#deps;
    const bus = new InProcessBus("system", 0, {
      ...{ clock, turn, delivery, limits, violations, way: buses.way, url: "" },
      suspension: () => "none",
      openBranch: (root, account) => buses.openBranch(root, account),
      own: { account: accounts.get(name), user: "" },
      uniqueId: () => server.uniqueId(),
      busClosed: () => {},
    });
    const board = this.systemAccount = new SystemAccount(server, bus);
    if (this.#claims === undefined) return;
    const { keys, store } = server.options.operators!;
    this.#exchange = new this.#operatorMode.AccountExchange(
      { clock, accounts: this.#claims, board, operators: keys, systemAccount: name },
      store,
    );
  }

  close(): void {
    this.#setup.close();
    this.#callouts.close();
    this.#claims?.close();
    this.#loader?.close();
    this.#exchange?.close();
    this.systemAccount?.leaving("SHUTDOWN");
  }

  /** An account that this server's directory lacks is requested from the other servers. */
  #withClusterLookup(operators: OperatorOptions): OperatorOptions {
    const { resolver, store } = operators;
    if (store === undefined) return operators;
    const fetch = async (account: string) => await resolver.fetch(account) ?? await this.#exchange?.fetch(account);
    return { ...operators, resolver: { fetch } };
  }
}
