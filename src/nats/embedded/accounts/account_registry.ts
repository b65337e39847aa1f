/** The accounts of one server, by name. An account is created on first use and is never removed. */
import { utf8 } from "../../wire/frames.ts";
import { Account, GLOBAL_ACCOUNT, type LocalInterestListener } from "../delivery/mod.ts";
import type { MemoryBudget } from "../../../protocol/memory_budget.ts";

export class AccountRegistry {
  readonly global: Account;
  /** Called when the interest that routes announce changes. */
  onInterestChange: LocalInterestListener = () => {};
  /** Called when a client or a leaf node joins or leaves an account. */
  onConnectionsChange: (account: Account) => void = () => {};
  readonly #accounts = new Map<string, Account>();
  readonly #memory: MemoryBudget | undefined;
  readonly #domain: () => string | undefined;

  /** `domain` returns the server's JetStream domain. */
  constructor(domain: () => string | undefined, memory?: MemoryBudget) {
    this.#memory = memory;
    this.#domain = domain;
    this.global = this.get(GLOBAL_ACCOUNT);
  }

  get all(): ReadonlyMap<string, Account> {
    return this.#accounts;
  }

  get(name: string = GLOBAL_ACCOUNT): Account {
    let account = this.#accounts.get(name);
    if (account === undefined) {
      account = new Account(name, (...change) => this.onInterestChange(...change), this.#memory);
      account.connectionsChanged = (changed) => this.onConnectionsChange(changed);
      const domain = this.#domain() ?? "";
      if (domain !== "") account.domainPrefix = utf8(`$JS.${domain}.API.`);
      this.#accounts.set(name, account);
    }
    return account;
  }
}
