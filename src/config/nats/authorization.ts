/** Reads the `authorization` block of the NATS server. */
import { isPublicKey } from "../../protocol/accounts/nkeys.ts";
import { readSeconds } from "./cluster.ts";
import type { NatsAuthCallout, NatsOptions, NatsPermissions } from "../nats_options.ts";
import { readPermissions } from "./permissions.ts";
import { addUsers, readUsers, type Users } from "./users.ts";
import type { NatsProblems } from "./problems.ts";
import { canonicalKey } from "../rows/mod.ts";
import { ConfigMap, type Entry, quoted } from "../language/mod.ts";

interface Draft {
  user: string;
  password: string;
  token: string;
  users: Users | undefined;
  permissions: NatsPermissions | undefined;
}

/** Puts the block into the options. */
export function readAuthorization(entry: Entry, nats: NatsOptions, problems: NatsProblems): void {
  if (!(entry.value instanceof ConfigMap)) return problems.wrongType(entry, "map[string]interface {}");
  const draft: Draft = { user: "", password: "", token: "", users: undefined, permissions: undefined };
  for (const part of entry.value.entries.values()) readPart(part, draft, nats, problems);
  // A variable such as `PASS`, which the users refer to, is not a login of its own.
  const isVariable = [...entry.value.entries.values()].some(({ key, used }) =>
    used && canonicalKey("nats.authorization", key) === "password"
  );
  if (isVariable && draft.user === "" && draft.users !== undefined) draft.password = "";
  nats.user = draft.user;
  nats.password = draft.password;
  nats.token = draft.token;
  if ((draft.user !== "" || draft.password !== "") && draft.token !== "") {
    return problems.error(entry, "Cannot have a user/pass and token");
  }
  if (draft.users === undefined && nats.users.length + nats.nkeys.length === 0) return;
  if (draft.user !== "") return problems.error(entry, "Can not have a single user/pass and a users array");
  if (draft.token !== "") return problems.error(entry, "Can not have a token and a users array");
  if (draft.users !== undefined) {
    addUsers(draft.users, { place: entry, account: undefined, permissions: draft.permissions }, nats, problems);
  }
}

function readPart(part: Entry, draft: Draft, nats: NatsOptions, problems: NatsProblems): void {
  switch (canonicalKey("nats.authorization", part.key)) {
    case "user":
      draft.user = problems.string(part) ?? "";
      break;
    case "password":
      draft.password = problems.string(part) ?? "";
      break;
    case "token":
      draft.token = problems.string(part) ?? "";
      break;
    case "timeout":
      nats.authTimeout = readSeconds(part) ?? nats.authTimeout;
      break;
    case "users":
      draft.users = readUsers(part, problems);
      break;
    case "auth_callout": {
      const callout = readAuthCallout(part, problems);
      if (callout !== undefined) nats.authCallout = callout;
      break;
    }
    case "default_permissions":
      draft.permissions = readPermissions(part, problems);
      break;
    case "proxy_required":
      nats.proxyRequired = problems.boolean(part) === true;
      break;
    default:
      problems.unknownField(part);
  }
}

/** Reads the `auth_callout` block of `authorization`. */
function readAuthCallout(entry: Entry, problems: NatsProblems): NatsAuthCallout | undefined {
  if (!(entry.value instanceof ConfigMap)) return problems.wrongType(entry, "map[string]interface {}");
  const callout: NatsAuthCallout = { issuer: "", account: "", authUsers: [], allowedAccounts: [], xkey: "" };
  for (const part of entry.value.entries.values()) {
    const key = part.key.toLowerCase();
    if (key === "issuer") callout.issuer = problems.string(part) ?? "";
    else if (key === "account" || key === "acc") callout.account = problems.string(part) ?? "";
    else if (key === "xkey" || key === "key") callout.xkey = problems.string(part) ?? "";
    else if (key === "auth_users" || key === "users") callout.authUsers = readNames(part, problems);
    else if (key === "allowed_accounts") callout.allowedAccounts = readNames(part, problems);
    else problems.unknownField(part);
  }
  // The values are not shown, because a seed may have been given by mistake.
  if (callout.issuer === "") problems.error(entry, "Authorization callouts require an issuer to be specified");
  else if (!isPublicKey(callout.issuer, "account")) {
    problems.error(entry, "Expected callout issuer to be a valid public account nkey, which begins with A");
  }
  if (callout.xkey !== "" && !isPublicKey(callout.xkey, "curve")) {
    problems.error(entry, "Expected callout xkey to be a valid public xkey, which begins with X");
  }
  if (callout.authUsers.length === 0) {
    problems.error(entry, "Authorization callouts require authorized users to be specified");
  }
  return { ...callout, account: callout.account || "$G" };
}

function readNames(entry: Entry, problems: NatsProblems): string[] {
  if (Array.isArray(entry.value)) return entry.value.flatMap((node) => problems.string(node) ?? []);
  problems.error(entry, `Expected ${quoted(entry.key)} to be an array`);
  return [];
}
