/** Imports and exports between NATS accounts. */
import { type ByteText, byteTextOf } from "../bytes/byte_text.ts";
import {
  BadTransform,
  intersection,
  inverse,
  numbered,
  patternOf,
  SubjectTransform,
} from "../subjects/subject_transform.ts";
import { covers, hasWildcard, overlap } from "../subjects/subjects.ts";
import type { Millis } from "../units.ts";

/** A stream or a service of another account that this one uses. */
export interface AccountImport {
  readonly kind: "stream" | "service";
  /** The exporting account. */
  readonly account: string;
  /** The subject in the exporting account. */
  readonly subject: string;
  /** The local subject, with `$1` for the first wildcard's token and so on. Plain wildcards count as numbered. */
  readonly to: string;
  /** Whether the service is told the requester's details. */
  readonly share?: boolean;
  /** Whether the exporter's message traces show the subscribers of this stream. */
  readonly allowsTrace?: boolean;
}

/** A stream or a service that others may import. */
export interface AccountExport {
  readonly kind: "stream" | "service";
  readonly subject: string;
  /** The accounts that may import it; all if the list is empty. */
  readonly accounts?: readonly string[];
  /** Set for a public export in an account JWT, where each account chooses its own imports. */
  readonly isOpenToAnyone?: boolean;
  /** The position, from 1, of the token that must equal the importing account's name. */
  readonly accountToken?: number;
  /** Whether a request may get many replies. An empty reply is the last. */
  readonly manyReplies?: boolean;
  /** How long a service may take to reply; 2 minutes by default. */
  readonly threshold?: Millis;
  readonly latency?: LatencyReports;
  /** Whether the importers' message traces continue inside this service's account. */
  readonly allowsTrace?: boolean;
}

/** Latency tracking of a service. The reports are published in its account. */
export interface LatencyReports {
  readonly subject: string;
  /** The percentage of requests that are sampled; 0 means those whose headers ask for a trace. */
  readonly sampling: number;
}

/** An account's imports and exports. */
export interface ImportingAccount {
  readonly name: string;
  readonly imports?: readonly AccountImport[];
  readonly exports?: readonly AccountExport[];
}

/** Returns the export for an import: the one with the same subject, or else the first that covers it. */
export function exportFor(
  { kind, subject }: Pick<AccountImport, "kind" | "subject">,
  { exports = [] }: ImportingAccount,
): AccountExport | undefined {
  const ofKind = exports.filter((one) => one.kind === kind);
  return ofKind.find((one) => one.subject === subject) ?? ofKind.find((one) => covers(one.subject, subject));
}

/** The translation between an import's local and remote subjects. */
export interface ImportNames {
  /** The pattern of the local subjects. */
  readonly here: ByteText;
  /** Translates a remote subject to the local one. */
  readonly inwards: (subject: ByteText) => ByteText;
  /** Translates a local subject or pattern to the remote one. */
  readonly outwards: (subject: ByteText) => ByteText;
}

/** Throws BadTransform if the translation is not reversible. */
export function namesOf(one: AccountImport): ImportNames {
  const [subject, to] = [byteTextOf(one.subject), byteTextOf(one.to)];
  if (to === subject) return { here: subject, inwards: same, outwards: same };
  const destination = numbered(to);
  const here = patternOf(destination);
  if (!hasWildcard(subject)) return { here, inwards: () => to, outwards: () => subject };
  const inwards = new SubjectTransform(subject, destination);
  const outwards = inverse(subject, destination);
  return { here, inwards: (text) => inwards.apply(text), outwards: (text) => outwards.apply(text) };
}

function same(subject: ByteText): ByteText {
  return subject;
}

/** Returns the remote pattern for a local subscription, or `undefined` if the two do not overlap. */
export function wantedThere({ here, outwards }: ImportNames, subscribed: ByteText): ByteText | undefined {
  const both = intersection(here, subscribed);
  return both === undefined ? undefined : outwards(both);
}

/** Returns why an import is invalid, in the Go server's words. `before` are the account's earlier imports. */
export function refusalOfImport(
  one: AccountImport,
  importer: ImportingAccount,
  accounts: ReadonlyMap<string, ImportingAccount>,
  before: readonly AccountImport[],
): string | undefined {
  const { kind, account, subject, to } = one;
  const exporter = accounts.get(account)!;
  const found = exportFor(one, exporter);
  if (found === undefined || !mayImport(found, subject, importer.name)) return `${kind} import not authorized`;
  if (kind === "service") {
    const twin = before.find((other) => other.kind === kind && other.account === account && other.to === to);
    if (twin !== undefined) {
      return `duplicate service import subject "${to}", previously used in import for account "${twin.account}", ` +
        `subject "${twin.subject}"`;
    }
  } else if (before.some((other) => other.kind === kind && other.account === account && other.subject === subject)) {
    return "stream import already exists";
  }
  try {
    namesOf(one);
  } catch (cause) {
    if (!(cause instanceof BadTransform)) throw cause;
    return `failed to create mapping transform for ${kind} import subject "${subject}" to "${to}": ${cause.message}`;
  }
  return formsCycle(one, importer.name, accounts) ? "import forms a cycle" : undefined;
}

function mayImport({ accounts = [], accountToken }: AccountExport, subject: string, name: string): boolean {
  if (accountToken !== undefined) return subject.split(".")[accountToken - 1] === name;
  return accounts.length === 0 || accounts.includes(name);
}

/**
 * Whether an import forms a cycle. Like the Go server's check, it follows local subjects only, so it misses cycles that
 * rename. Those are broken when a message travels them.
 */
function formsCycle(
  { kind, account, to }: AccountImport,
  name: string,
  accounts: ReadonlyMap<string, ImportingAccount>,
) {
  const seen = new Set<string>([name]);
  const leadsBack = (exporter: ImportingAccount | undefined, subject: string): boolean => {
    const { imports = [], exports = [] } = exporter ?? {};
    if (kind === "stream" && !exports.some((one) => one.kind === kind && covers(one.subject, subject))) return false;
    return imports.some((next) => {
      const here = patternOf(numbered(next.to));
      if (next.kind !== kind || !overlap(subject, kind === "stream" ? here : next.subject)) return false;
      if (seen.has(next.account)) return true;
      seen.add(exporter!.name);
      return leadsBack(accounts.get(next.account), covers(subject, here) ? here : subject);
    });
  };
  return leadsBack(accounts.get(account), patternOf(numbered(to)));
}
