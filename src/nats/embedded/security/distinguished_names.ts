/** Finds the user that a certificate names. */
import type { PeerCertificate } from "../../../ports/network.ts";
import { attributeText, type NameAttribute } from "../../../protocol/accounts/name_attributes.ts";

/** A comma or plus after a backslash belongs to the value. */
const PART = /(?:\\.|[^,+\\])+/g;
/** The attributes that Go prints, in its order. Of the first two it keeps only the last value. */
const PRINTED = ["SERIALNUMBER", "CN", "OU", "O", "POSTALCODE", "STREET", "L", "ST", "C"];
const SINGLE = ["SERIALNUMBER", "CN"];

type RelativeNames = readonly (readonly NameAttribute[])[];

/** The names of the users that may log in at a port, indexed by the forms in which they are compared. */
export class CertificateUsers {
  readonly #names: ReadonlySet<string>;
  /** By the form of the name. The first configured name wins. */
  readonly #byForm = new Map<string, string>();

  constructor(names: Iterable<string>) {
    this.#names = new Set(names);
    for (const name of this.#names) {
      for (const form of [...parsedForms(parsedName(name) ?? []), ...textForms(name)]) {
        if (!this.#byForm.has(form)) this.#byForm.set(form, name);
      }
    }
  }

  /**
   * Tries the e-mail addresses, DNS names and URIs, and then the subject. Of the names that fit the subject, the one with
   * the most attributes wins, and among those the one that nats-server chooses.
   */
  nameOf(
    { emails, dnsNames, uris, subject, shortSubject = "", subjectParts = [] }: PeerCertificate,
  ): string | undefined {
    const urls = uris.flatMap((uri) => [uri.replace(/^[a-z][a-z\d+.-]*:/i, (scheme) => scheme.toLowerCase()), uri]);
    const alternative = [...emails, ...dnsNames, ...urls].find((name) => name !== "" && this.#names.has(name));
    if (alternative !== undefined) return alternative;
    const named = (forms: readonly string[]) => forms.flatMap((form) => this.#byForm.get(form) ?? []);
    const attributes = subjectParts.flat();
    // nats-server compares the whole subject only if it has a name for each attribute.
    const isKnown = attributes.every(({ type }) => type === "DC" || PRINTED.includes(type));
    const fitting = [
      ...named(parsedForms(isKnown ? subjectParts.filter(({ length }) => length > 0).toReversed() : [])),
      ...printedNames(attributes).filter((name) => name !== "" && this.#names.has(name)),
      ...named([...textForms(subject), ...textForms(shortSubject).slice(1)]),
    ];
    return fitting.sort((a, b) => (b.match(PART)?.length ?? 0) - (a.match(PART)?.length ?? 0))[0];
  }
}

/** Returns the certificate's first common name, which is the last in its subject's text. */
export function commonNameOf({ subject }: Pick<PeerCertificate, "subject">): string | undefined {
  const part = subject.match(PART)?.findLast((each) => each.startsWith("CN="));
  return part?.slice("CN=".length).replace(/\\(.)/gs, "$1") || undefined;
}

/** Returns the subject as Go prints it: followed by the domain components, and without them. */
function printedNames(attributes: readonly NameAttribute[]): string[] {
  const all = (wanted: string) => attributes.filter(({ type }) => type === wanted);
  const printed = PRINTED.map((type) =>
    (SINGLE.includes(type) ? all(type).slice(-1).filter(({ value }) => value !== "") : all(type))
      .map(attributeText).join("+")
  ).filter((part) => part !== "").join(",");
  const components = all("DC").map(({ value }) => `DC=${value}`);
  return components.length === 0 ? [printed] : [[printed, ...components].join(","), printed];
}

/** Returns the relative names in order, and in any order. */
function parsedForms(name: RelativeNames): string[] {
  const parts = name.map((part) => JSON.stringify(part.map(({ type, value }) => [type.toUpperCase(), value]).sort()));
  return parts.length === 0 ? [] : [`ordered ${parts}`, `unordered ${parts.sort()}`];
}

/** Parses a name of RFC 4514 as nats-server does. Spaces around types and values do not count. */
function parsedName(name: string): RelativeNames | undefined {
  const parts: NameAttribute[][] = [[]];
  const attribute = /((?:\\.|[^,+=\\])+)=(?!#)((?:\\.|[^,+=\\])*)([,+]|$)/sy;
  while (attribute.lastIndex < name.length) {
    const [, rawType = "", rawValue = "", separator] = attribute.exec(name) ?? [];
    const type = unescaped(rawType), value = unescaped(rawValue);
    if (!type || value === undefined) return undefined;
    parts.at(-1)?.push({ type, value });
    if (separator === ",") parts.push([]);
  }
  return parts.filter(({ length }) => length > 0);
}

/** A backslash precedes a special character, or a byte of UTF-8 in hexadecimal. */
function unescaped(text: string): string | undefined {
  const tokens: string[] = text.match(/\\[\da-f]{2}|\\.|./gisu) ?? [];
  const trimmed = tokens.slice(
    tokens.findIndex((each) => each !== " "),
    tokens.findLastIndex((each) => each !== " ") + 1,
  );
  try {
    return decodeURIComponent(
      trimmed.map((token) =>
        token.startsWith("\\") ? token.replace(/^\\(?=[ "#+,;<=>\\])/, "").replace(/^\\(?=.)/s, "%") : encodeURI(token)
      ).join(""),
    );
  } catch {
    return undefined;
  }
}

/** Returns the attributes as they are written, in order and in any order. A plus counts as a comma. */
function textForms(name: string): string[] {
  const parts = partsOf(name);
  return parts.length === 0 ? [] : [`text ${JSON.stringify(parts)}`, `set ${JSON.stringify(parts.sort())}`];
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
