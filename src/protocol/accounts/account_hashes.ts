/** nats-server's short hash of a name, and the functions that put an account's hash into a configured subject. */
import type { AccountExport, AccountImport } from "./imports_exports.ts";
import { sha256 } from "../bytes/sha256.ts";
import type { SubjectMapping } from "../subjects/subject_mappings.ts";
import { HASH_CALL } from "../subjects/subject_transform.ts";

const HASH_DIGITS = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
const HASH_LENGTH = 8;

export function natsHash(text: string): string {
  const digest = sha256(new TextEncoder().encode(text)).subarray(0, HASH_LENGTH);
  return Array.from(digest, (byte) => HASH_DIGITS[byte % HASH_DIGITS.length]).join("");
}

/**
 * Replaces `{{account-hash()}}` by the hash of `account`, and `{{account-hash-import()}}` by that of `exporter`. Any
 * other call stays, and `unresolvedHashIn` finds it.
 */
export function withHashes(subject: string, account: string, exporter?: string): string {
  return subject.split(".").map((token) => {
    const [, name = "", given = ""] = HASH_CALL.exec(token) ?? [];
    const hashed = { "account-hash": account, "account-hash-import": exporter }[name.toLowerCase()];
    return hashed === undefined || given.trim() !== "" ? token : natsHash(hashed);
  }).join(".");
}

export function mappingWithHashes({ subject, destinations }: SubjectMapping, account: string): SubjectMapping {
  return {
    subject: withHashes(subject, account),
    destinations: destinations.map((one) => ({ ...one, subject: withHashes(one.subject, account) })),
  };
}

export function exportWithHashes<Export extends AccountExport>(one: Export, account: string): Export {
  return { ...one, subject: withHashes(one.subject, account) };
}

export function importWithHashes<Import extends AccountImport>(one: Import, account: string): Import {
  const resolved = (subject: string) => withHashes(subject, account, one.account);
  return { ...one, subject: resolved(one.subject), to: resolved(one.to) };
}
