/** Reads the `auth_callout` block of `authorization`. */
import { ConfigMap, type Entry, quoted } from "../language/mod.ts";
import type { NatsAuthCallout } from "../nats_options.ts";
import { isPublicKey } from "../../protocol/accounts/nkeys.ts";
import type { NatsProblems } from "./problems.ts";

export function readAuthCallout(entry: Entry, problems: NatsProblems): NatsAuthCallout | undefined {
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
