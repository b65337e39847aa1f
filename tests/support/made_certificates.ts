/** Encodes and signs certificates with chosen fields. Each name has one Ed25519 key, which is derived from it. */
import { Buffer } from "node:buffer";
import { createHash, createPrivateKey, createPublicKey, type KeyObject, sign } from "node:crypto";
import { type Certificate, parseCertificate } from "../../src/system/tls/x509/certificate.ts";
import { Malformed, Tag } from "../../src/system/tls/x509/der.ts";

type Content = Uint8Array | readonly number[] | string;

export function element(tag: number, ...parts: Content[]): Uint8Array {
  const content = Buffer.concat(parts.map((part) => Buffer.from(part)));
  const { length } = content;
  const size = length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  return new Uint8Array(Buffer.concat([Uint8Array.of(tag, ...size), content]));
}

export const sequence = (...parts: Content[]): Uint8Array => element(Tag.sequence, ...parts);
export const TRUE = element(Tag.boolean, [0xff]);

export function identifier(dotted: string): Uint8Array {
  const [first = 0, second = 0, ...rest] = dotted.split(".").map(Number);
  const digits = (arc: number, more = 0): number[] => [...arc < 0x80 ? [] : digits(arc >> 7, 0x80), arc & 0x7f | more];
  return element(Tag.identifier, [40 * first + second, ...rest].flatMap((arc) => digits(arc)));
}

/** `number` follows 2.5.29, the arc of the standard extensions. */
export function extension(number: number, value: Uint8Array, isCritical = false): Uint8Array {
  return sequence(identifier(`2.5.29.${number}`), isCritical ? TRUE : [], element(Tag.octets, value));
}

export function authorityFlag(maxPathLength?: number): Uint8Array {
  return extension(19, sequence(TRUE, maxPathLength === undefined ? [] : element(Tag.integer, [maxPathLength])), true);
}

export const dnsName = (name: string): Uint8Array => element(0x82, name);
export const alternativeNames = (...names: Uint8Array[]): Uint8Array => extension(17, sequence(...names));

export function commonName(...value: Uint8Array[]): Uint8Array {
  return sequence(element(Tag.set, sequence(identifier("2.5.4.3"), ...value)));
}

const PKCS8_PREFIX = Buffer.from("302e020100300506032b657004220420", "hex");

export function keyNamed(name: string): KeyObject {
  const key = Buffer.concat([PKCS8_PREFIX, createHash("sha256").update(name).digest()]);
  return createPrivateKey({ key, type: "pkcs8", format: "der" });
}

export interface Fields {
  /** The default is the certificate's own name. */
  readonly issuer?: string;
  readonly extensions?: readonly Uint8Array[];
  readonly version?: number;
  readonly validity?: readonly Uint8Array[];
  readonly serial?: Uint8Array;
  readonly subject?: Uint8Array;
  readonly publicKey?: Uint8Array;
  readonly algorithm?: Uint8Array;
  readonly outerAlgorithm?: Uint8Array;
  readonly unusedBits?: number;
  /** The name of the key that signs, if it is not the issuer's. */
  readonly signer?: string;
}

export function encoded(name: string, fields: Fields = {}): Uint8Array {
  const { issuer = name, extensions = [], version = 3, algorithm = sequence(identifier("1.3.101.112")) } = fields;
  const signed = sequence(
    version === 1 ? [] : element(Tag.version, element(Tag.integer, [version - 1])),
    fields.serial ?? element(Tag.integer, [1]),
    algorithm,
    commonName(element(Tag.text, issuer)),
    sequence(...fields.validity ?? [element(Tag.utcTime, "700101000000Z"), element(Tag.time, "99991231235959Z")]),
    fields.subject ?? commonName(element(Tag.text, name)),
    fields.publicKey ?? publicKeyNamed(name),
    extensions.length === 0 ? [] : element(Tag.extensions, sequence(...extensions)),
  );
  const signature = sign(null, signed, keyNamed(fields.signer ?? issuer));
  return sequence(signed, fields.outerAlgorithm ?? algorithm, element(Tag.bits, [fields.unusedBits ?? 0], signature));
}

export function publicKeyNamed(name: string): Uint8Array {
  return createPublicKey(keyNamed(name)).export({ type: "spki", format: "der" });
}

export function made(name: string, fields: Fields = {}): Certificate {
  const certificate = parseCertificate(encoded(name, fields));
  if (certificate instanceof Malformed) throw certificate;
  return certificate;
}
