/** Compares distinguished names, e.g. `CN=client,OU=test`, as sets of their parts. */
import type { PeerCertificate } from "../../../ports/network.ts";

/** A comma or plus after a backslash belongs to the value. */
const PART = /(?:\\.|[^,+\\])+/g;

/**
 * Returns the name that fits a certificate best: its subject in the same order, in any order, and then without the
 * uncommon attributes.
 */
export function bestName(
  names: readonly string[],
  { subject, shortSubject = "" }: Pick<PeerCertificate, "subject" | "shortSubject">,
): string | undefined {
  const whole = names.filter((name) => sameName(name, subject));
  const ordered = JSON.stringify(partsOf(subject));
  return whole.find((name) => JSON.stringify(partsOf(name)) === ordered) ?? whole[0] ??
    names.find((name) => sameName(name, shortSubject));
}

/** Whether two names have the same parts, in whatever order; attribute names compare without case. */
export function sameName(a: string, b: string): boolean {
  const left = partsOf(a).sort();
  const right = partsOf(b).sort();
  return left.length > 0 && left.length === right.length && left.every((part, i) => part === right[i]);
}

/** Returns the certificate's first common name, which is the last in its subject's text. */
export function commonNameOf({ subject }: Pick<PeerCertificate, "subject">): string | undefined {
  const part = subject.match(PART)?.findLast((each) => each.startsWith("CN="));
  return part?.slice("CN=".length).replace(/\\(.)/gs, "$1") || undefined;
}

function partsOf(name: string): string[] {
  const parts: string[] = [];
  for (const part of name.match(PART) ?? []) {
    const at = part.indexOf("=");
    if (at < 0) return [];
    parts.push(`${part.slice(0, at).trim().toUpperCase()}=${part.slice(at + 1).trim()}`);
  }
  return parts;
}
