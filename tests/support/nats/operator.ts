/** A test operator with accounts and users, and clients that log in with their JWTs. */
import { Buffer } from "node:buffer";
import { createAccount, createOperator, createUser, type KeyPair } from "@nats-io/nkeys";
import { NO_LIMITS, token } from "./nats_credentials.ts";
import { quietConnect, RawNatsClient } from "./raw_nats_client.ts";

const FREE = { pub: {}, sub: {}, subs: -1, data: -1, payload: -1 };

export class Operator {
  readonly key = createOperator();
  readonly systemAccount = createAccount();

  get jwt(): string {
    return token(this.key, this.key, "operator", { system_account: this.systemAccount.getPublicKey() });
  }

  /** Returns an account's JWT with the claims `nats`. */
  account(account: KeyPair, nats: object = {}, more = {}): string {
    return token(this.key, account, "account", { limits: NO_LIMITS, ...nats }, more);
  }

  /**
   * Returns a configuration with the system account and these accounts, each given as the arguments of {@link account}.
   * `resolver` finds other accounts.
   */
  config(accounts: readonly (readonly [KeyPair, object, object?])[] = [], resolver = "resolver: MEMORY"): string {
    const all: typeof accounts = [[this.systemAccount, {}], ...accounts];
    const tokens = all.map(([account, ...claims]) => `${account.getPublicKey()}: ${this.account(account, ...claims)}`);
    return `operator: ${this.jwt}\n${resolver}\nresolver_preload {\n${tokens.join("\n")}\n}\n`;
  }
}

/** Connects as a user that the account has signed. `heard` is the server's response to CONNECT. */
export async function connectAs(
  port: number,
  account: KeyPair,
  { nats = {}, more = {}, user = createUser() } = {},
): Promise<RawNatsClient & { readonly heard: string }> {
  const client = await RawNatsClient.connect(port);
  const sig = Buffer.from(user.sign(new TextEncoder().encode(String(client.info["nonce"])))).toString("base64url");
  const jwt = token(account, user, "user", { ...FREE, ...nats }, more);
  const heard = await client.ask(quietConnect({ jwt, sig, headers: true, no_responders: true }));
  return Object.assign(client, { heard });
}
