/** The source of account JWTs for the embedded NATS server. */
import type { NatsOptions } from "../../../config/mod.ts";
import { parseJwt } from "../../../protocol/accounts/nats_jwt.ts";
import { accountDirectory } from "./account_directory.ts";
import { recentAccounts } from "./recent_accounts.ts";
import type { OperatorOptions } from "../../../nats/embedded/mod.ts";
import type { Network, TlsOptions } from "../../../ports/network.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { System } from "../../registry.ts";
import { given } from "../given.ts";
import { optionalTextFile } from "../texts.ts";

const TIMEOUT: Millis = 2_000;

/** Preloaded JWTs take precedence, except that a directory keeps a newer one. */
export function accountSource(
  { preload, resolver, resolverTls }: NatsOptions["operators"],
  { files, network, clock }: System,
): Pick<OperatorOptions, "resolver" | "store"> {
  if (resolver?.type === "full" || resolver?.type === "cache") {
    const { type, limit, ttl: lifetime } = resolver;
    const store = type === "full"
      ? accountDirectory(resolver, files)
      : recentAccounts(accountDirectory({ ...resolver, limit: 0 }, files), clock, { limit, lifetime });
    for (const { account, jwt } of preload) if (isNewer(jwt, store.get(account))) store.put(account, jwt);
    return { store, resolver: { fetch: (account) => store.get(account) } };
  }
  const held = new Map(preload.map(({ account, jwt }) => [account, jwt]));
  if (resolver?.type !== "url") return { resolver: { fetch: (account) => held.get(account) } };
  const tls = {
    authorities: optionalTextFile(files, resolverTls?.caFile ?? "", "certificate authority"),
    certificate: optionalTextFile(files, resolverTls?.certFile ?? "", "certificate"),
    key: optionalTextFile(files, resolverTls?.keyFile ?? "", "key"),
  };
  const download = (account: string) => downloaded(`${resolver.url}/${account}`, network, given(tls));
  return { resolver: { fetch: (account) => held.get(account) ?? download(account) } };
}

function isNewer(jwt: string, kept: string | undefined): boolean {
  return kept === undefined || parseJwt(jwt).claims.issuedAt > parseJwt(kept).claims.issuedAt;
}

async function downloaded(
  url: string,
  network: Network,
  tls: Pick<TlsOptions, "authorities" | "certificate" | "key">,
): Promise<string | undefined> {
  const { status, text } = await network.download!(url, TIMEOUT, tls);
  if (status === 404) return undefined;
  if (status !== 200) throw new Error(`${url} responded with status ${status}`);
  return text;
}
