/** Parses the extensions that decide on a certification path (RFC 5280, section 4.2). */
import { latin1 } from "../../../protocol/bytes/bytes.ts";
import {
  booleanOf,
  childrenOf,
  countOf,
  type Element,
  identifierOf,
  Malformed,
  onlyElement,
  Tag,
  tagged,
} from "./der.ts";

/** The kinds of GeneralName that Go knows. In a constraint, an address is followed by its mask. */
export interface Names {
  readonly dnsNames: readonly string[];
  readonly emails: readonly string[];
  readonly uris: readonly string[];
  readonly addresses: readonly Uint8Array[];
}

/** A member is absent if the certificate does not state it. */
export interface Extensions {
  readonly names: Names;
  readonly isAuthority?: boolean;
  /** The limit on the intermediate certificates below this one. */
  readonly maxPathLength?: number;
  readonly signsCertificates?: boolean;
  /** The identifiers of the extended key usage. */
  readonly purposes?: readonly string[];
  readonly constraints?: { readonly permitted: Names; readonly excluded: Names };
  readonly keyId?: string;
  readonly issuerKeyId?: string;
  readonly policies?: readonly string[];
  readonly policyMappings?: readonly (readonly [issuers: string, subjects: string])[];
  readonly requireExplicitPolicy?: number;
  readonly inhibitPolicyMapping?: number;
  readonly inhibitAnyPolicy?: number;
  /** The identifier of a critical extension that is not understood. */
  readonly unhandled?: string;
}

/** `isPartial` means that the extension must not be critical. */
type Reader = (value: Element) => Partial<Extensions> & { readonly isPartial?: boolean };

const NameTag = { email: 0x81, dns: 0x82, uri: 0x86, address: 0x87 } as const;
const KNOWN_NAMES: readonly number[] = Object.values(NameTag);
const KEY_CERT_SIGN = 0x04;
const NO_NAMES: Names = { dnsNames: [], emails: [], uris: [], addresses: [] };

const READERS: ReadonlyMap<string, Reader> = new Map<string, Reader>([
  ["2.5.29.14", (value) => ({ keyId: latin1(tagged(value, Tag.octets).content), isPartial: true })],
  ["2.5.29.15", keyUsage],
  ["2.5.29.17", alternativeNames],
  ["2.5.29.19", basicConstraints],
  ["2.5.29.30", nameConstraints],
  // Revocation lists are not fetched, as in Go.
  ["2.5.29.31", () => ({})],
  ["2.5.29.32", (value) => ({ policies: childrenOf(value).map((policy) => identifierOf(childrenOf(policy)[0])) })],
  ["2.5.29.33", policyMappings],
  ["2.5.29.35", issuerKeyId],
  ["2.5.29.36", policyConstraints],
  ["2.5.29.37", (value) => ({ purposes: childrenOf(value).map(identifierOf) })],
  ["2.5.29.54", (value) => ({ inhibitAnyPolicy: countOf(tagged(value, Tag.integer)) })],
]);

/** Throws Malformed. */
export function extensionsOf(list: Element | undefined): Extensions {
  const found = { names: NO_NAMES };
  const seen = new Set<string>();
  for (const extension of list === undefined ? [] : childrenOf(onlyElement(list.content))) {
    const [type, ...rest] = childrenOf(extension);
    const identifier = identifierOf(type);
    if (seen.has(identifier)) throw new Malformed(`the extension ${identifier} is repeated`);
    seen.add(identifier);
    const isCritical = rest[0]?.tag === Tag.boolean && booleanOf(rest.shift());
    const { content } = tagged(rest[0], Tag.octets);
    const { isPartial, ...read } = READERS.get(identifier)?.(onlyElement(content)) ?? { isPartial: true };
    Object.assign(found, read, isCritical && isPartial ? { unhandled: identifier } : {});
  }
  return found;
}

function keyUsage(value: Element): ReturnType<Reader> {
  const [, first = 0, second = 0] = tagged(value, Tag.bits).content;
  return first === 0 && second < 0x80 ? {} : { signsCertificates: (first & KEY_CERT_SIGN) !== 0 };
}

function basicConstraints(value: Element): ReturnType<Reader> {
  const fields = childrenOf(value);
  const isAuthority = fields[0]?.tag === Tag.boolean && booleanOf(fields.shift());
  return { isAuthority, ...fields[0]?.tag === Tag.integer && { maxPathLength: countOf(fields[0]) } };
}

function alternativeNames(value: Element): ReturnType<Reader> {
  const elements = childrenOf(value);
  return { names: namesOf(elements, 1), isPartial: !elements.some(({ tag }) => KNOWN_NAMES.includes(tag)) };
}

function nameConstraints(value: Element): ReturnType<Reader> {
  const lists = childrenOf(value);
  const bases = (tag: number) =>
    lists.filter((list) => list.tag === tag).flatMap((list) => childrenOf(list, tag))
      .flatMap((subtree) => childrenOf(subtree).slice(0, 1));
  const permitted = bases(0xa0), excluded = bases(0xa1);
  if (permitted.length + excluded.length === 0) throw new Malformed("the name constraints are empty");
  return {
    constraints: { permitted: namesOf(permitted, 2), excluded: namesOf(excluded, 2) },
    isPartial: ![...permitted, ...excluded].every(({ tag }) => KNOWN_NAMES.includes(tag)),
  };
}

/** `addressParts` is 2 where a mask follows each address. */
function namesOf(elements: readonly Element[], addressParts: 1 | 2): Names {
  const contents = (tag: number) => elements.filter((each) => each.tag === tag).map(({ content }) => content);
  const texts = (tag: number) =>
    contents(tag).map((content) => {
      if (content.some((byte) => byte >= 0x80)) throw new Malformed("an alternative name is not ASCII");
      return latin1(content);
    });
  const addresses = contents(NameTag.address);
  if (addresses.some(({ length }) => length !== 4 * addressParts && length !== 16 * addressParts)) {
    throw new Malformed("an IP address has the wrong length");
  }
  return { dnsNames: texts(NameTag.dns), emails: texts(NameTag.email), uris: texts(NameTag.uri), addresses };
}

function issuerKeyId(value: Element): ReturnType<Reader> {
  const [first] = childrenOf(value);
  return { ...first?.tag === 0x80 && { issuerKeyId: latin1(first.content) }, isPartial: true };
}

function policyMappings(value: Element): ReturnType<Reader> {
  const pairs = childrenOf(value).map((pair) => childrenOf(pair));
  return { policyMappings: pairs.map(([issuers, subjects]) => [identifierOf(issuers), identifierOf(subjects)]) };
}

function policyConstraints(value: Element): ReturnType<Reader> {
  const [explicit, mapping] = [0x80, 0x81].map((tag) => childrenOf(value).find((field) => field.tag === tag));
  return {
    ...explicit && { requireExplicitPolicy: countOf(explicit) },
    ...mapping && { inhibitPolicyMapping: countOf(mapping) },
  };
}
