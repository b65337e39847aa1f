/** Applies the limits, mappings, imports and exports of accounts, from the options or from JWTs. */
import { SubjectMappings } from "../../protocol/subject_mappings.ts";
import { utf8 } from "../wire/frames.ts";
import type { Account } from "./delivery/mod.ts";
import type { AccountOptions } from "./embedded_nats_options.ts";
import { AccountImports, type ImportHost } from "./imports/mod.ts";
import { SYSTEM_EXPORTS, systemImports } from "./system_imports.ts";

export interface AccountSetupHost extends ImportHost {
  readonly accounts: ReadonlyMap<string, Account>;
  /** Empty outside a cluster. */
  clusterName(): string;
}

export class AccountSetup {
  readonly #host: AccountSetupHost;
  readonly #imports: AccountImports;
  readonly #system: () => string | undefined;

  /** `system` returns the name of the system account, whose services every other account imports. */
  constructor(host: AccountSetupHost, system: () => string | undefined) {
    this.#host = host;
    this.#system = system;
    this.#imports = new AccountImports(host);
  }

  /** Replaces the settings of all accounts. An account that is not listed loses its settings. */
  setAll(accounts: readonly AccountOptions[]): void {
    const all = new Map(accounts.map((account) => [account.name, account]));
    const others = [...this.#host.accounts.keys()].filter((name) => !all.has(name)).map((name) => ({ name }));
    this.change([...accounts, ...others], all);
  }

  /** Applies the new or changed accounts. `all` is used to resolve their imports. */
  change(changed: readonly AccountOptions[], all: ReadonlyMap<string, AccountOptions>): void {
    for (const options of changed) {
      const { name, mappings = [] } = options;
      const account = this.#host.account(name);
      account.limits = options;
      account.said = { options, since: this.#host.clock.wall() };
      const rules = new SubjectMappings(mappings, (bound) => this.#host.random.below(bound));
      account.map = mappings.length === 0 ? undefined : (subject) => rules.apply(subject, this.#host.clusterName());
      account.mappedSubjects = new Set(mappings.map(({ subject }) => utf8(subject)));
      for (const watcher of account.watchers) watcher.mappingsChanged?.(account);
    }
    const system = this.#system();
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
