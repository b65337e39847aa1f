/** Applies the limits, mappings, imports and exports of accounts, from the options or from JWTs. */
import { type SubjectMapping, SubjectMappings } from "../../../protocol/subjects/subject_mappings.ts";
import { utf8 } from "../../wire/frames.ts";
import { type Account, GLOBAL_ACCOUNT } from "../delivery/mod.ts";
import type { AccountOptions, EmbeddedNatsOptions } from "../embedded_nats_options.ts";
import { AccountImports, type ImportHost } from "../imports/mod.ts";
import { SYSTEM_EXPORTS, systemImports } from "./system_imports.ts";

export interface AccountSetupHost extends ImportHost {
  readonly accounts: ReadonlyMap<string, Account>;
  /** Empty outside a cluster. */
  clusterName(): string;
}

export class AccountSetup {
  readonly #host: AccountSetupHost;
  readonly #imports: AccountImports;
  readonly #options: () => EmbeddedNatsOptions;

  /** `options` returns the server's current options. */
  constructor(host: AccountSetupHost, options: () => EmbeddedNatsOptions) {
    this.#host = host;
    this.#options = options;
    this.#imports = new AccountImports(host);
  }

  /** Replaces the settings of all accounts. An account that is not listed loses its settings. */
  setAll(accounts: readonly AccountOptions[]): void {
    const all = new Map(accounts.map((account) => [account.name, account]));
    const others = [...this.#host.accounts.keys()].filter((name) => !all.has(name)).map((name) => ({ name }));
    this.change([...accounts, ...others], all);
  }

  close(): void {
    this.#imports.close();
  }

  /** Applies the new or changed accounts. `all` is used to resolve their imports. */
  change(changed: readonly AccountOptions[], all: ReadonlyMap<string, AccountOptions>): void {
    const server = this.#options();
    for (const options of changed) {
      const account = this.#host.account(options.name);
      const defaultDomain = defaultDomainOf(options, server);
      const mappings = [...options.mappings ?? [], ...defaultDomain ? mappingsToDomain(defaultDomain) : []];
      // Permissions are checked after the mappings, and must recognise a request in the default domain.
      const domain = defaultDomain || server.jetstreamDomain;
      account.domainPrefix = utf8(domain ? `$JS.${domain}.API.` : "");
      account.sharesJetStream = defaultDomain === "";
      account.limits = options;
      account.configured = { options, since: this.#host.clock.wall() };
      const rules = new SubjectMappings(mappings, (bound) => this.#host.random.below(bound));
      account.map = mappings.length === 0 ? undefined : (subject) => rules.apply(subject, this.#host.clusterName());
      account.destinationsOf = (subject) => rules.destinationsOf(subject, this.#host.clusterName());
      account.mappedSubjects = new Set(mappings.map(({ subject }) => utf8(subject)));
      for (const watcher of account.watchers) watcher.mappingsChanged?.(account);
    }
    // Every other account imports the services of the system account.
    const system = server.systemAccount;
    if (system === undefined) return this.#imports.change(changed, (name) => all.get(name));
    const withSystem = changed.map((account) => {
      const { name, imports = [] } = account;
      return name === system ? account : { name, imports: [...imports, ...systemImports(name, system, imports)] };
    });
    this.#imports.change(withSystem, (name) => {
      const account = all.get(name);
      return name === system ? { name, exports: [...account?.exports ?? [], ...SYSTEM_EXPORTS] } : account;
    });
  }
}

/**
 * `default_js_domain` sends an account's JetStream requests to another server's domain. Returns `undefined` if the
 * account has no default domain, or has JetStream on this server instead.
 */
function defaultDomainOf(
  { name, jetStream }: AccountOptions,
  { defaultDomains = [], jetstream = false }: Pick<EmbeddedNatsOptions, "defaultDomains" | "jetstream">,
): string | undefined {
  const domain = defaultDomains.find(({ account }) => account === name)?.domain;
  const isServedHere = jetstream && (jetStream !== undefined || name === GLOBAL_ACCOUNT);
  return domain !== "" && isServedHere ? undefined : domain;
}

function mappingsToDomain(domain: string): SubjectMapping[] {
  return [["$JS.API.>", ">"] as const, ["$KV.>", "$KV.>"] as const, ["$OBJ.>", "$OBJ.>"] as const].map((
    [subject, rest],
  ) => ({
    subject,
    destinations: [{ subject: `$JS.${domain}.API.${rest}`, weight: 100, cluster: "" }],
  }));
}
