/** Compares distinguished names, e.g. `CN=client,OU=test`, as sets of their parts. */
import type { PeerCertificate } from "../../../ports/network.ts";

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

function partsOf(name: string): string[] {
  const parts: string[] = [];
  // A comma or plus after a backslash belongs to the value.
  for (const part of name.match(/(?:\\.|[^,+\\])+/g) ?? []) {
    const at = part.indexOf("=");
    if (at < 0) return [];
    parts.push(`${part.slice(0, at).trim().toUpperCase()}=${part.slice(at + 1).trim()}`);
  }
  return parts;
}
