/** Reads accounts with their users, mappings and limits. */
import { hasWildcard } from "../../protocol/subjects/subjects.ts";
import { readMappings } from "./mappings.ts";
import type { NatsAccount, NatsOptions } from "../nats_options.ts";
import { isValidSubject, readPermissions } from "./permissions.ts";
import { checkImportsAndExports, readExports, readImports, type Shared } from "./imports_exports.ts";
import { addUsers, readUsers, type Users } from "./users.ts";
import type { NatsProblems } from "./problems.ts";
import { isPublicKey } from "../../protocol/accounts/nkeys.ts";
import { canonicalKey } from "../rows/mod.ts";
import { readAccountJetStream } from "./jetstream.ts";
import { ConfigMap, type Entry, type Node, quoted, shownValue } from "../language/mod.ts";

const GLOBAL_ACCOUNT = "$G";
const UNLIMITED = -1;

/** Puts the accounts and their users into the options. */
export function readAccounts(entry: Entry, nats: NatsOptions, problems: NatsProblems): void {
  if (Array.isArray(entry.value)) return readAccountNames(entry, nats, problems);
  if (!(entry.value instanceof ConfigMap)) return;
  const shared: Shared[] = [];
  for (const account of entry.value.entries.values()) {
    if (!isVariable(account)) readAccount(account, nats, problems, shared);
  }
  checkImportsAndExports(entry, shared, nats.accounts, problems);
}

/** An entry that others refer to is a variable, unless it could be an account. */
function isVariable({ used, value }: Entry): boolean {
  const isAccountKey = (key: string) => canonicalKey("nats.accounts", key) !== undefined;
  return used && !(value instanceof ConfigMap && [...value.entries.keys()].every(isAccountKey));
}

function readAccountNames(entry: Entry, nats: NatsOptions, problems: NatsProblems): void {
  for (const element of entry.value as Node[]) {
    const name = problems.string(element);
    if (name !== undefined && isFree(element, name, nats, problems)) nats.accounts.push(emptyAccount(name));
  }
}

function isFree(node: Node, name: string, nats: NatsOptions, problems: NatsProblems): boolean {
  if (name === GLOBAL_ACCOUNT) problems.error(node, `"${GLOBAL_ACCOUNT}" is a Reserved Account`);
  else if (nats.accounts.some((account) => account.name === name)) {
    problems.error(node, `Duplicate Account Entry: ${name}`);
  } else return true;
  return false;
}

function emptyAccount(name: string): NatsAccount {
  return {
    name,
    nkey: "",
    imports: [],
    exports: [],
    mappings: [],
    jetstream: false,
    limits: { maxConnections: UNLIMITED, maxSubscriptions: UNLIMITED, maxPayload: UNLIMITED, maxLeafNodes: UNLIMITED },
  };
}

function readAccount(entry: Entry, nats: NatsOptions, problems: NatsProblems, shared: Shared[]): void {
  if (!(entry.value instanceof ConfigMap)) return problems.error(entry, "Expected map entries for accounts");
  if (!isFree(entry, entry.key, nats, problems)) return;
  const account = emptyAccount(entry.key);
  nats.accounts.push(account);
  let users: { readonly place: Entry; readonly list: Users } | undefined;
  let defaults: ReturnType<typeof readPermissions>;
  for (const part of entry.value.entries.values()) {
    switch (canonicalKey("nats.accounts", part.key)) {
      case "nkey":
        readNkey(part, account, problems);
        break;
      case "users":
        users = { place: part, list: readUsers(part, problems, true) };
        break;
      case "default_permissions":
        defaults = readPermissions(part, problems);
        break;
      case "imports":
        shared.push(...readImports(part, account, problems));
        break;
      case "exports":
        shared.push(...readExports(part, account, problems));
        break;
      case "mappings":
        account.mappings = readMappings(part, problems, account.name);
        break;
      case "msg_trace":
        readAccountTrace(part, account, problems);
        break;
      case "limits":
        readLimits(part, account, problems);
        break;
      case "jetstream":
        readAccountJetStream(part, account, problems);
        break;
      default:
        problems.unknownField(part);
    }
  }
  if (defaults !== undefined) account.defaultPermissions = defaults;
  if (users === undefined) return;
  addUsers(users.list, { place: users.place, account: account.name, permissions: defaults }, nats, problems);
}

function readNkey(part: Entry, account: NatsAccount, problems: NatsProblems): void {
  const nkey = problems.string(part);
  if (nkey === undefined) return;
  if (!isPublicKey(nkey, "account")) problems.error(part, `Not a valid public nkey for an account: ${quoted(nkey)}`);
  account.nkey = nkey;
}

function readLimits(entry: Entry, account: NatsAccount, problems: NatsProblems): void {
  if (!(entry.value instanceof ConfigMap)) {
    return problems.error(entry, `Expected account limits to be a map/struct, got ${shownValue(entry.value)}`);
  }
  for (const part of entry.value.entries.values()) {
    const field = LIMITS.get(part.key.toLowerCase());
    if (field === undefined) {
      if (!part.used) problems.error(part, `Unknown field "${part.key}" parsing account limits`);
      continue;
    }
    account.limits[field] = problems.integer(part) ?? UNLIMITED;
  }
}

const LIMITS = new Map<string, keyof NatsAccount["limits"]>([
  ["max_connections", "maxConnections"],
  ["max_conn", "maxConnections"],
  ["max_subscriptions", "maxSubscriptions"],
  ["max_subs", "maxSubscriptions"],
  ["max_payload", "maxPayload"],
  ["max_pay", "maxPayload"],
  ["max_leafnodes", "maxLeafNodes"],
  ["max_leafs", "maxLeafNodes"],
]);

/** Reads an account's `msg_trace`: a subject, or a map with `dest` and `sampling`. */
function readAccountTrace(entry: Entry, account: NatsAccount, problems: NatsProblems): void {
  let place: Entry | undefined = entry;
  let sampling = 100;
  if (entry.value instanceof ConfigMap) {
    place = undefined;
    for (const part of entry.value.entries.values()) {
      const key = part.key.toLowerCase();
      if (key === "dest") place = part;
      else if (key === "sampling") sampling = readSampling(part, problems);
      else problems.unknownField(part);
    }
  }
  const destination = place && problems.string(place);
  if (destination === undefined) return;
  if (isValidSubject(destination) && !hasWildcard(destination)) account.trace = { destination, sampling };
  else problems.error(entry, `Trace destination ${quoted(destination)} is not valid`);
}

function readSampling(part: Entry, problems: NatsProblems): number {
  const { value } = part;
  const sampling = typeof value === "string" || typeof value === "bigint" ? Number(`${value}`.replace(/%$/, "")) : NaN;
  if (!(Number.isInteger(sampling) && sampling >= 1 && sampling <= 100)) {
    problems.error(part, "Trace destination sampling must be a percentage from 1 to 100");
  }
  return sampling;
}
