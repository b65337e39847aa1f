/** Account JWTs that servers store on disk: pushes by operators, synchronization, and lookups. */
import type { Cancel, Clock } from "../../../ports/clock.ts";
import type { Awaitable, Millis } from "../../../protocol/units.ts";
import { BadJwt, type Jwt, parseJwt } from "../../../protocol/accounts/nats_jwt.ts";
import { Fields } from "../../../protocol/json/unchecked_fields.ts";
import type { AccountStore } from "../embedded_nats_options.ts";
import { isNoNewer } from "./account_claims.ts";
import type { ClaimedAccounts } from "./claimed_accounts.ts";

const SYNC_INTERVAL: Millis = 60_000;
const FETCH_TIMEOUT: Millis = 1_900;

/** The system account, as the exchange uses it. */
export interface SystemBus {
  /** Subscribes to a subject, and sends what `handle` returns, one message or several, as the reply. */
  serve(subject: string, handle: (text: string, subject: string) => Awaitable<string | readonly string[]>): void;
  /** Wraps JSON in the envelope of system replies. */
  enveloped(json: string, name: "data" | "error"): string;
  /**
   * Sends a request to all servers, including this one. Passes each reply to `heard` until that returns `true` or
   * `wait` is over.
   */
  askAll(subject: string, text: string, wait: Millis, heard: (text: string) => boolean): Promise<void>;
}

export interface ExchangeDependencies {
  readonly clock: Clock;
  readonly accounts: ClaimedAccounts;
  readonly board: SystemBus;
  /** Public keys of the operators, who may remove accounts. */
  readonly operators: readonly string[];
  readonly systemAccount: string;
}

/** Accepts account updates from any user of the system account. */
export class AccountExchange {
  readonly #deps: ExchangeDependencies;
  readonly #store: AccountStore | undefined;
  #next: Cancel | undefined;

  /** Without a `store`, an update applies only to accounts that are loaded. */
  constructor(deps: ExchangeDependencies, store: AccountStore | undefined) {
    this.#deps = deps;
    this.#store = store;
    const { board } = deps;
    for (
      const subject of ["$SYS.REQ.CLAIMS.UPDATE", "$SYS.REQ.ACCOUNT.*.CLAIMS.UPDATE", "$SYS.ACCOUNT.*.CLAIMS.UPDATE"]
    ) {
      board.serve(subject, (text) => this.#update(text));
    }
    if (store === undefined) return;
    board.serve("$SYS.REQ.CLAIMS.LIST", () => board.enveloped(JSON.stringify(store.keys()), "data"));
    board.serve("$SYS.REQ.CLAIMS.DELETE", (text) => this.#delete(text));
    if (store.isCache) return;
    board.serve("$SYS.REQ.ACCOUNT.*.CLAIMS.LOOKUP", (_, subject) => store.get(subject.split(".")[3]!) ?? "");
    // An empty message ends the list.
    board.serve("$SYS.REQ.CLAIMS.PACK", () => [...store.keys().map((key) => `${key}|${store.get(key) ?? ""}`), ""]);
    this.#exchangeLater();
  }

  /** Looks an account up on the other servers. */
  async fetch(account: string): Promise<string | undefined> {
    let found: string | undefined;
    await this.#deps.board.askAll(
      `$SYS.REQ.ACCOUNT.${account}.CLAIMS.LOOKUP`,
      "",
      this.#store?.timeout ?? FETCH_TIMEOUT,
      (text) => {
        found = text === "" ? undefined : text;
        return found !== undefined;
      },
    );
    if (found !== undefined) await this.#keep(found);
    return found;
  }

  close(): void {
    this.#next?.();
  }

  async #update(text: string): Promise<string> {
    const account = await this.#deps.accounts.read(text);
    if (typeof account === "string") return this.#reply("n/a", 500, `jwt update resulted in error - ${account}`);
    const isNews = this.#store?.isCache !== true || this.#deps.accounts.get(account.key) !== undefined;
    const fault = isNews ? await this.#keep(text) : undefined;
    if (fault !== undefined) return this.#reply(account.key, 500, `jwt update resulted in error - ${fault}`);
    return this.#reply(account.key, 200, "jwt updated");
  }

  /** Stores a JWT unless the stored one is newer. Returns an error text, if any. */
  async #keep(text: string): Promise<string | undefined> {
    const { accounts } = this.#deps;
    const account = await accounts.read(text);
    if (typeof account === "string") return account;
    if (accounts.isDeleted(account)) return "the account was deleted, and needs a newer JWT";
    const before = this.#store?.get(account.key);
    if (before !== undefined && isNoNewer(account.jwt, before)) return undefined;
    try {
      this.#store?.put(account.key, account.jwt.text);
    } catch (cause) {
      return (cause as Error).message;
    }
    return await accounts.update(text);
  }

  /** Deletes the accounts that a JWT signed by an operator lists. */
  async #delete(text: string): Promise<string> {
    const { accounts, operators, systemAccount } = this.#deps;
    const failed = (why: string) => this.#reply(undefined, 500, `delete accounts request failed - ${why}`);
    if (this.#store?.allowsDelete !== true) return failed("delete must be enabled in server config");
    let jwt: Jwt;
    try {
      jwt = parseJwt(text);
    } catch (cause) {
      if (cause instanceof BadJwt) return failed(cause.message);
      throw cause;
    }
    const { issuer, subject, nats } = jwt.claims;
    const verify = await accounts.verifier();
    if (issuer !== subject || !operators.includes(issuer)) return failed("not trusted");
    if (!verify(issuer, jwt.signed, jwt.signature)) return failed("the signature is wrong");
    const keys = new Fields(nats).texts("accounts");
    if (keys.includes(systemAccount)) return failed("not allowed to delete system account");
    for (const key of keys) {
      const stored = this.#store.get(key);
      this.#store.remove(key);
      accounts.forget(key, stored);
    }
    return this.#reply(undefined, 200, `deleted ${keys.length} accounts`);
  }

  #reply(account: string | undefined, code: number, text: string): string {
    const about = account === undefined ? {} : { account };
    if (code === 200) return this.#deps.board.enveloped(JSON.stringify({ ...about, code, message: text }), "data");
    return this.#deps.board.enveloped(JSON.stringify({ ...about, code, description: text }), "error");
  }

  /** Periodically fetches the JWTs that other servers have. */
  #exchangeLater(): void {
    const { clock, board } = this.#deps;
    const wait = this.#store?.interval ?? SYNC_INTERVAL;
    this.#next = clock.wakeAt(clock.now() + wait, () => {
      void board.askAll("$SYS.REQ.CLAIMS.PACK", "", FETCH_TIMEOUT, (pack) => {
        for (const line of pack.split("\n")) {
          const jwt = line.slice(line.indexOf("|") + 1);
          if (jwt !== "") void this.#keep(jwt);
        }
        return false;
      });
      this.#exchangeLater();
    });
  }
}
