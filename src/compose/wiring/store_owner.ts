/**
 * Keeps the stored data with the NATS account that owns it. The streaming server serves one account, so the account of
 * its own login decides who can read the store. That must not change with the order of lines in a file.
 */
import type { Options } from "../../config/mod.ts";
import type { NatsServer, OwnLogin } from "../../nats/embedded/mod.ts";
import type { StoreOwner } from "../registry.ts";

const GLOBAL_ACCOUNT = "$G";

/**
 * Logs in to the owning account if the login permits it. Otherwise the data moves to the login's account, but only if the
 * operator has released it or it is no JetStream data: the Go server's channels follow its login. Returns `false`, and
 * leaves the previous login in place, if neither is possible.
 */
export async function logInAsOwner(
  server: Pick<NatsServer, "logIn">,
  login: OwnLogin,
  options: Options,
  { account, hasStreams, hasOwnStreams = () => false }: StoreOwner,
): Promise<boolean> {
  if (account !== "" && !isReleased(account, options)) {
    const pinned = { ...login, homes: [account], owner: account };
    if (exists(account, options) && await server.logIn(pinned)) return true;
    if (hasStreams || options.nats.jetstream) return false;
  }
  return await server.logIn({ ...login, isBarred: hasOwnStreams });
}

/** The reason and the remedy, for a start or a reload that {@link logInAsOwner} has refused. */
export function foreignStoreText(owner: string, options: Options): string {
  const name = JSON.stringify(owner);
  if (isReleased(owner, options)) {
    return `the store of account ${name} cannot be handed over to an account that has streams of its own. Delete ` +
      "those streams first, or choose another account for streaming";
  }
  return `the store belongs to account ${name}, but the configuration puts streaming in another account. Restore ` +
    `account ${name} and its streaming login, or set previous_account: ${name} in the streaming block to hand the ` +
    "data over";
}

function isReleased(account: string, options: Options): boolean {
  if (options.streaming.previousAccount === account) return true;
  // A server that gets its first accounts takes its data along, unless the order of the file would pick the new owner.
  return account === GLOBAL_ACCOUNT && !exists(account, options) && !isAmbiguous(options);
}

function exists(account: string, { nats }: Options): boolean {
  if (nats.operators.keys.length > 0) return account !== GLOBAL_ACCOUNT;
  if (account !== GLOBAL_ACCOUNT) return nats.accounts.some(({ name }) => name === account);
  const homes = [...nats.users, ...nats.nkeys].map((user) => user.account ?? GLOBAL_ACCOUNT)
    .filter((name) => name !== nats.systemAccount);
  return homes.length === 0 || homes.includes(GLOBAL_ACCOUNT);
}

function isAmbiguous({ nats, streaming }: Options): boolean {
  const logins = [streaming.username, streaming.nkeySeedFile, streaming.credentials, streaming.tls.clientCert];
  const hasChoice = nats.operators.keys.length > 0 || nats.accounts.filter(({ jetstream }) => jetstream).length > 1;
  return logins.every((login) => login === "") && hasChoice;
}
