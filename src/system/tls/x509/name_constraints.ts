/** Applies an authority's name constraints to the alternative names below it. As in Go, the subject is not constrained. */
import type { Extensions, Names } from "./extensions.ts";
import { addressText, canonicalAddress } from "./names.ts";

/** A constrained authority chooses the names below it, so it could otherwise stall the server. */
const MAX_COMPARISONS = 250_000;
const DOMAIN = /^([!-\-/-~]+(\.[!-\-/-~]+)*)?$/;
const MAILBOX = /^(?:"((?:[^"\\]|\\.)*)"|([\w!#$%&'*+\-/=?^`{|}~]+(?:\.[\w!#$%&'*+\-/=?^`{|}~]+)*))@(.*)$/;

/** Whether a constraint covers a name. A wildcard is excluded if any of its hosts is. */
type Covers<T> = (constraint: T, name: T, isExclusion: boolean) => boolean;

/** Returns the first name that the constraints do not allow, if any. */
export function forbiddenName(
  names: Names,
  { permitted, excluded }: NonNullable<Extensions["constraints"]>,
): string | undefined {
  if (sizeOf(names) * (sizeOf(permitted) + sizeOf(excluded)) > MAX_COMPARISONS) return `${sizeOf(names)} names`;
  const first = <T>(of: (names: Names) => readonly T[], isValid: (name: T) => boolean, covers: Covers<T>) =>
    of(names).find((name) =>
      !isValid(name) || of(excluded).some((constraint) => covers(constraint, name, true)) ||
      of(permitted).length > 0 && !of(permitted).some((constraint) => covers(constraint, name, false))
    );
  const address = first((each) => each.addresses, () => true, coversAddress);
  return (address && addressText(address)) ??
    first((each) => each.dnsNames, (name) => DOMAIN.test(name), coversDomain) ??
    first((each) => each.emails, (name) => DOMAIN.test(mailboxOf(name)?.domain ?? "."), coversEmail) ??
    first((each) => each.uris, (name) => DOMAIN.test(hostOf(name) ?? "."), coversUri);
}

function sizeOf({ dnsNames, emails, uris, addresses }: Names): number {
  return dnsNames.length + emails.length + uris.length + addresses.length;
}

function coversAddress(range: Uint8Array, address: Uint8Array): boolean {
  return range.length === 2 * address.length &&
    address.every((byte, at) => ((byte ^ (range[at] ?? 0)) & (range[address.length + at] ?? 0)) === 0);
}

/** A constraint with a leading dot covers only subdomains. */
function coversDomain(constraint: string, name: string, isExclusion: boolean): boolean {
  const base = constraint.toLowerCase(), domain = name.toLowerCase();
  if (base === "" || domain === base || domain.endsWith(base.startsWith(".") ? base : `.${base}`)) return true;
  const parentOf = (text: string) => text.replace(/^[^.]*/, "");
  return isExclusion && domain.startsWith("*") && parentOf(base) !== "" && parentOf(base) === parentOf(domain);
}

function coversEmail(constraint: string, name: string, isExclusion: boolean): boolean {
  const mailbox = mailboxOf(name);
  if (!constraint.includes("@")) return coversDomain(constraint, mailbox?.domain ?? "", isExclusion);
  const wanted = mailboxOf(constraint);
  return wanted?.local === mailbox?.local && wanted?.domain === mailbox?.domain;
}

function coversUri(constraint: string, name: string, isExclusion: boolean): boolean {
  return coversDomain(constraint, hostOf(name) ?? "", isExclusion);
}

function mailboxOf(email: string): { local: string; domain: string } | undefined {
  const [, quoted, plain = "", domain] = MAILBOX.exec(email) ?? [];
  if (domain === undefined) return undefined;
  return { local: quoted?.replace(/\\(.)/g, "$1") ?? plain, domain: domain.toLowerCase() };
}

/** A URI without a host name cannot be compared with a constraint. */
function hostOf(uri: string): string | undefined {
  const authority = /^(?:[a-z][a-z\d+.-]*:)?\/\/([^/?#]*)/i.exec(uri)?.[1] ?? "";
  const host = authority.slice(authority.lastIndexOf("@") + 1).replace(/:\d*$/, "");
  return /^[^:[\]%\\]+$/.test(host) && canonicalAddress(host) === undefined ? host : undefined;
}
