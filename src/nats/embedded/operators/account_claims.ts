/** The claims of an account's JWT. */
import { exportWithHashes, importWithHashes, mappingWithHashes } from "../../../protocol/accounts/account_hashes.ts";
import { assert } from "../../../protocol/assert.ts";
import { type Claims, type Jwt, parseJwt } from "../../../protocol/accounts/nats_jwt.ts";
import { Fields, isObject } from "../../../protocol/json/unchecked_fields.ts";
import type { AccountExport, AccountImport, LatencyReports } from "../../../protocol/accounts/imports_exports.ts";
import { refusalOfMapping, type SubjectMapping } from "../../../protocol/subjects/subject_mappings.ts";
import { covers, hasWildcard } from "../../../protocol/subjects/subjects.ts";
import { ALL_TIERS, type TierLimits } from "../../../protocol/jetstream/account_limits.ts";
import type { AccountOptions, PermissionRules } from "../embedded_nats_options.ts";
import { ACCOUNT_CLAIMS } from "./claim_types.ts";
import { rulesOf } from "./user_rules.ts";

/** An export in a JWT. */
interface ClaimedExport extends AccountExport {
  /** Whether importers need an activation token. */
  readonly isPrivate: boolean;
  /** The revocation times of activation tokens, by importing account; `*` stands for all. */
  readonly revoked: ReadonlyMap<string, number>;
}

interface ClaimedImport extends AccountImport {
  /** The activation token for a private export; empty if there is none. */
  readonly activation: string;
}

/** The keys that may sign users, each with its scope; `undefined` if the user's own JWT sets the rights. */
export type Signers = ReadonlyMap<string, Fields | undefined>;

export interface AccountClaims {
  readonly jwt: Jwt;
  readonly key: string;
  readonly name: string;
  readonly tags: readonly string[];
  /** Seconds since 1970; 0: never. */
  readonly expires: number;
  readonly signers: Signers;
  /** The scope of each scoped signing key as JSON, which shows whether it has changed. */
  readonly scopeTexts: ReadonlyMap<string, string>;
  /** The revocation times of users; `*` stands for all. */
  readonly revoked: ReadonlyMap<string, number>;
  readonly takesBearers: boolean;
  readonly defaultPermissions: PermissionRules | undefined;
  /** The users that bypass the account's auth callout; empty if it has no callout. */
  readonly calloutUsers: readonly string[];
  /** The other accounts in which the callout may place users; `*` stands for all. */
  readonly calloutAccounts: readonly string[];
  /** The service's public curve key; empty if requests are not encrypted. */
  readonly calloutKey: string;
  /** The limits of each connection; `Infinity` means unlimited. */
  readonly connectionLimits: { readonly maxSubscriptions: number; readonly maxPayload: number };
  readonly options: Pick<AccountOptions, "maxConnections" | "maxLeafNodes" | "jetStream" | "trace">;
  readonly imports: readonly ClaimedImport[];
  readonly exports: readonly ClaimedExport[];
  readonly mappings: readonly SubjectMapping[];
}

/** Returns the claims of an authentic JWT, or why they are invalid. `isStrict`: the account's own key signs no users. */
export function accountClaimsOf(jwt: Jwt, isStrict: boolean): AccountClaims | string {
  const { subject: key, name, nats, expires } = jwt.claims;
  const claims = new Fields(nats);
  const refusal = ACCOUNT_CLAIMS(nats, "nats") ?? refusalOfImportExportLimit(claims) ?? refusalOfMappings(claims, key);
  if (refusal !== undefined) return `the account's JWT is invalid: ${refusal}`;
  const limits = claims.fields("limits");
  const signers = new Map<string, Fields | undefined>(isStrict ? [] : [[key, undefined]]);
  for (const signer of claims.list("signing_keys")) {
    if (typeof signer === "string") signers.set(signer, undefined);
    else signers.set(new Fields(signer).text("key"), new Fields(signer).fields("template"));
  }
  const [maxConnections, maxLeafNodes] = [limitOf(limits, "conn"), limitOf(limits, "leaf")];
  return {
    ...{ jwt, key, name, expires, signers, tags: claims.texts("tags"), revoked: timesOf(claims, "revocations") },
    scopeTexts: new Map(
      claims.list("signing_keys").filter(isObject).map((scope) => [new Fields(scope).text("key"), scopeTextOf(scope)]),
    ),
    takesBearers: !limits.isSet("disallow_bearer"),
    defaultPermissions: rulesOf(claims.fields("default_permissions")),
    calloutUsers: claims.fields("authorization").texts("auth_users"),
    calloutAccounts: claims.fields("authorization").texts("allowed_accounts"),
    calloutKey: claims.fields("authorization").text("xkey"),
    connectionLimits: { maxSubscriptions: limitOf(limits, "subs"), maxPayload: limitOf(limits, "payload") },
    options: {
      ...(maxConnections === Infinity ? {} : { maxConnections }),
      ...(maxLeafNodes === Infinity ? {} : { maxLeafNodes }),
      ...jetStreamOf(limits),
      ...traceOf(claims.fields("trace")),
    },
    imports: claims.list("imports").map((each) => importWithHashes(importOf(new Fields(each)), key)),
    exports: claims.list("exports").map((each) => exportWithHashes(exportOf(new Fields(each)), key)),
    mappings: mappingsOf(claims, key),
  };
}

/** Returns the claims of a system account whose JWT has not been pushed yet: no limits, and no signing keys. */
export function provisionalClaims(key: string, isStrict: boolean): AccountClaims {
  const nats = { limits: { subs: -1, payload: -1, conn: -1, leaf: -1 } };
  const times = { issuedAt: 0, expires: 0, notBefore: 0 };
  const claims = {
    kind: "account",
    version: 2,
    issuer: "",
    subject: key,
    audience: "",
    name: "",
    nats,
    ...times,
  } as const;
  const account = accountClaimsOf({ text: "", signed: "", signature: "", claims }, isStrict);
  assert(typeof account !== "string", "provisional claims are valid");
  return account;
}

/** Reads a limit: a negative one is unlimited, and an absent one is 0. */
export function limitOf(claims: Fields, name: string): number {
  return claims.number(name) < 0 ? Infinity : claims.number(name);
}

/** In a scope, an absent limit equals -1. The `nats` CLI adds the -1 at the account's next edit. */
function scopeTextOf(scope: object): string {
  const limits = ["subs", "data", "payload"];
  return JSON.stringify(scope, (name, value) => limits.includes(name) && value === -1 ? undefined : value);
}

/** An account has JetStream if it may store anything. Its own storage limits take precedence over tiers. */
function jetStreamOf(limits: Fields): Pick<AccountOptions, "jetStream"> {
  const own = tierOf(limits);
  const stores = (tier: TierLimits) => tier.max_memory !== 0 || tier.max_storage !== 0;
  const tiers = limits.entries("tiered_limits").map(([name, tier]) => [name, tierOf(new Fields(tier))] as const);
  if (stores(own)) return { jetStream: new Map([[ALL_TIERS, own]]) };
  return tiers.some(([, tier]) => stores(tier)) ? { jetStream: new Map(tiers) } : {};
}

function traceOf(fields: Fields): Pick<AccountOptions, "trace"> {
  const [destination, sampling] = [fields.text("dest"), fields.number("sampling")];
  // Released builds ignore this claim, so it must not make them refuse a publish after an upgrade.
  return destination === ""
    ? {}
    : { trace: { destination, sampling: sampling > 0 ? sampling : 100, isOptional: true } };
}

function tierOf(claims: Fields): TierLimits {
  const positive = (name: string) => claims.number(name) > 0 ? claims.number(name) : -1;
  return {
    max_memory: claims.number("mem_storage"),
    max_storage: claims.number("disk_storage"),
    max_streams: claims.number("streams"),
    max_consumers: claims.number("consumer"),
    max_ack_pending: positive("max_ack_pending"),
    memory_max_stream_bytes: positive("mem_max_stream_bytes"),
    storage_max_stream_bytes: positive("disk_max_stream_bytes"),
    max_bytes_required: claims.isSet("max_bytes_required"),
  };
}

/** An account signs for its own imports and exports, within the limits that the operator has set. */
function refusalOfImportExportLimit(claims: Fields): string | undefined {
  const limits = claims.fields("limits");
  for (const name of ["imports", "exports"]) {
    const [count, limit] = [claims.list(name).length, limitOf(limits, name)];
    if (count > limit) return `it has ${count} ${name}, and "limits.${name}" allows ${limit}`;
  }
  // As in nats-server, "wildcards" applies only together with a limit on exports.
  if (limits.isSet("wildcards") || limitOf(limits, "exports") === Infinity) return undefined;
  const wide = claims.list("exports").map((each) => new Fields(each).text("subject")).find(hasWildcard);
  return wide && `it exports ${JSON.stringify(wide)}, and "limits.wildcards" is not set`;
}

function mappingsOf(claims: Fields, account: string): SubjectMapping[] {
  return claims.entries("mappings").map((entry) => mappingWithHashes(mappingOf(entry), account));
}

function refusalOfMappings(claims: Fields, account: string): string | undefined {
  for (const mapping of mappingsOf(claims, account)) {
    const refusal = refusalOfMapping(mapping);
    if (refusal !== undefined) return `the mapping of ${JSON.stringify(mapping.subject)} ${refusal}`;
  }
  return undefined;
}

function timesOf(fields: Fields, name: string): Map<string, number> {
  return new Map(fields.entries(name).map(([key, time]) => [key, Number(time)]));
}

/** Whether a JWT that was issued at this time is revoked. */
export function isRevoked(revoked: ReadonlyMap<string, number>, key: string, issuedAt: number): boolean {
  return [revoked.get(key), revoked.get("*")].some((time) => time !== undefined && issuedAt <= time);
}

function importOf(fields: Fields): ClaimedImport {
  const kind = fields.text("type") === "service" ? "service" : "stream";
  const subject = fields.text("subject");
  // The deprecated `to` is a prefix for streams. For services it is the remote subject, and `subject` the local one.
  const old = fields.text("to");
  const names = kind === "service"
    ? {
      subject: fields.text("local_subject") === "" && old !== "" ? old : subject,
      to: fields.text("local_subject") || subject,
    }
    : { subject, to: fields.text("local_subject") || (old === "" ? subject : `${old.replace(/\.$/, "")}.${subject}`) };
  return {
    ...{ kind, account: fields.text("account"), ...names, share: fields.isSet("share") },
    ...(fields.isSet("allow_trace") ? { allowsTrace: true } : {}),
    activation: fields.text("token"),
  };
}

function exportOf(fields: Fields): ClaimedExport {
  const threshold = fields.number("response_threshold") / 1e6;
  const accountToken = fields.number("account_token_position");
  return {
    kind: fields.text("type") === "service" ? "service" : "stream",
    subject: fields.text("subject"),
    manyReplies: ["Stream", "Chunked"].includes(fields.text("response_type")),
    ...(threshold > 0 ? { threshold } : {}),
    ...(accountToken > 0 ? { accountToken } : {}),
    ...(fields.has("service_latency") ? { latency: latencyOf(fields.fields("service_latency")) } : {}),
    ...(fields.isSet("allow_trace") ? { allowsTrace: true } : {}),
    isPrivate: fields.isSet("token_req"),
    revoked: timesOf(fields, "revocations"),
  };
}

function latencyOf(fields: Fields): LatencyReports {
  return { subject: fields.text("results"), sampling: Math.max(0, fields.number("sampling")) };
}

function mappingOf([subject, list]: [string, unknown]): SubjectMapping {
  const destinations = (Array.isArray(list) ? list : []).map((each) => {
    const fields = new Fields(each);
    return { subject: fields.text("subject"), weight: fields.number("weight") || 100, cluster: fields.text("cluster") };
  });
  return { subject, destinations };
}

/**
 * Returns the account's exports, each private one with the importers that have a valid activation token. `verifies`
 * checks a JWT's signature.
 */
export function exportsFor(
  account: AccountClaims,
  others: Iterable<AccountClaims>,
  now: number,
  verifies: (jwt: Jwt) => boolean,
): AccountExport[] {
  const importers = [...others];
  return account.exports.map(({ isPrivate, revoked, ...shared }) => {
    if (!isPrivate) return { ...shared, isOpenToAnyone: true };
    const allowed = importers.filter(({ key, imports }) =>
      imports.some((one) =>
        one.account === account.key && one.kind === shared.kind && covers(shared.subject, one.subject) &&
        isActivation(one, key, account, revoked, now, verifies)
      )
    );
    // An empty list would allow all accounts, and none has an empty name.
    return { ...shared, accounts: ["", ...allowed.map(({ key }) => key)] };
  });
}

function isActivation(
  { activation, subject, kind }: ClaimedImport,
  importer: string,
  { key, signers }: AccountClaims,
  revoked: ReadonlyMap<string, number>,
  now: number,
  verifies: (jwt: Jwt) => boolean,
): boolean {
  if (activation === "") return false;
  try {
    const jwt = parseJwt(activation);
    const { claims } = jwt;
    const fields = new Fields(claims.nats);
    if (claims.kind !== "activation") return false;
    const isSigners = claims.issuer === key || (fields.text("issuer_account") === key && signers.has(claims.issuer));
    return isSigners && claims.subject === importer && fields.text("kind") === kind &&
      covers(fields.text("subject"), subject) && isCurrent(claims, now) &&
      !isRevoked(revoked, importer, claims.issuedAt) && verifies(jwt);
  } catch {
    return false;
  }
}

/** Returns the expiry times of the account's JWT and its activation tokens, in seconds since 1970. */
export function endsOf({ expires, imports }: AccountClaims): number[] {
  const activations = imports.filter(({ activation }) => activation !== "").map(({ activation }) => {
    try {
      return parseJwt(activation).claims.expires;
    } catch {
      return 0;
    }
  });
  return [expires, ...activations].filter((time) => time > 0);
}

/** Whether a JWT is valid at `now`, in seconds since 1970. */
export function isCurrent({ expires, notBefore }: Pick<Claims, "expires" | "notBefore">, now: number): boolean {
  return (expires === 0 || now < expires) && now >= notBefore;
}

/** Whether a JWT is the same as `before`, or was issued earlier. */
export function isNoNewer({ claims, text }: Jwt, before: string): boolean {
  try {
    return before === text || parseJwt(before).claims.issuedAt > claims.issuedAt;
  } catch {
    return false;
  }
}
