/** An account's exports, imports, mappings and JWT, in the form of nats-server's `/accountz`. */
import { type AccountExport, type AccountImport, exportFor } from "../../../protocol/accounts/imports_exports.ts";
import { claimsIn, parseJwt } from "../../../protocol/accounts/nats_jwt.ts";
import { Fields } from "../../../protocol/json/unchecked_fields.ts";
import type { SubjectMapping } from "../../../protocol/subjects/subject_mappings.ts";
import type { AccountOptions } from "../embedded_nats_options.ts";
import { timeText } from "./page_texts.ts";

export function exportView({ kind, subject, manyReplies, latency, accounts = [] }: AccountExport) {
  const approved = accounts.filter((name) => name !== "");
  return {
    ...{ subject, type: kind },
    ...(kind === "service" ? { response_type: manyReplies === true ? "Streamed" : "Singleton" } : {}),
    ...latencyView("service_latency", latency),
    ...(approved.length === 0 ? {} : { approved_accounts: approved }),
  };
}

/** `exporter` is needed to tell whether latency is tracked. */
export function importView(one: AccountImport, exporter?: AccountOptions) {
  const { kind, account, subject, to, share = false } = one;
  return {
    ...{ subject, account, ...(kind === "service" ? { to } : {}), local_subject: to, type: kind },
    ...{ invalid: false, share, tracking: false },
    ...latencyView("latency", exporter && exportFor(one, exporter)?.latency),
  };
}

function latencyView(name: string, latency: AccountExport["latency"]) {
  if (latency === undefined) return {};
  return { [name]: { sampling: latency.sampling === 0 ? "headers" : latency.sampling, results: latency.subject } };
}

export function mappingsView(mappings: readonly SubjectMapping[]) {
  return Object.fromEntries(mappings.map(({ subject, destinations }) => [
    subject,
    destinations.map(({ subject, weight, cluster }) => ({ subject, weight, ...(cluster === "" ? {} : { cluster }) })),
  ]));
}

export function tokenView(jwt: string) {
  const { claims } = parseJwt(jwt);
  const { issuer, subject, name, issuedAt, expires, nats } = claims;
  const fields = new Fields(nats);
  const [tags, revoked] = [fields.texts("tags"), fields.entries("revocations")];
  const times = revoked.map(([user, time]) => [user, timeText(BigInt(Math.trunc(Number(time))) * 1_000_000_000n)]);
  return {
    ...{ jwt, issuer_key: issuer, name_tag: name },
    ...(tags.length === 0 ? {} : { tags }),
    decoded_jwt: { ...(expires === 0 ? {} : { exp: expires }), iat: issuedAt, iss: issuer, name, sub: subject, nats },
    ...(revoked.length === 0 ? {} : { revoked_user: Object.fromEntries(times) }),
  };
}

/**
 * Returns the user's name, issuer and tags from its JWT. The JWT itself is omitted, because it may be a bearer token.
 */
export function userTokenView(jwt: string) {
  const claims = claimsIn(jwt);
  if (claims === undefined) return {};
  const { issuer, name, nats } = claims;
  const tags = new Fields(nats).texts("tags");
  return { issuer_key: issuer, ...(name === "" ? {} : { name_tag: name }), ...(tags.length === 0 ? {} : { tags }) };
}

/** Returns the `name_tag` of a connection in events and monitoring: its account's name, or its key if it has none. */
export function accountTagView(account: string, jwt: string | undefined) {
  return jwt === undefined ? {} : { name_tag: claimsIn(jwt)?.name || account };
}
