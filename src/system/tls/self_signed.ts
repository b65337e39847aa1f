/** Makes a certificate for a new key. It names nobody: peers trust it by the key's digest. */
import type { TlsIdentity } from "../../ports/network.ts";
import { nodeCrypto } from "../node_modules.ts";
import { shortElement, Tag } from "./x509/der.ts";

const ED25519 = [0x2b, 0x65, 0x70];
const COMMON_NAME = [0x55, 4, 3];

export function selfSignedIdentity(): TlsIdentity {
  const { createHash, generateKeyPairSync, sign } = nodeCrypto();
  const { publicKey, privateKey } = generateKeyPairSync("ed25519");
  const sequence = (...parts: Uint8Array[]) => shortElement(Tag.sequence, ...parts);
  const text = (tag: number, value: string) => shortElement(tag, new TextEncoder().encode(value));
  const algorithm = sequence(shortElement(Tag.identifier, ED25519));
  const name = sequence(
    shortElement(Tag.set, sequence(shortElement(Tag.identifier, COMMON_NAME), text(Tag.text, "node"))),
  );
  // It is valid whatever the clocks say.
  const validity = sequence(text(Tag.utcTime, "700101000000Z"), text(Tag.time, "99991231235959Z"));
  const key = publicKey.export({ type: "spki", format: "der" });
  const version3 = shortElement(Tag.version, shortElement(Tag.integer, [2]));
  const signed = sequence(version3, shortElement(Tag.integer, [1]), algorithm, name, validity, name, key);
  const der = sequence(signed, algorithm, shortElement(Tag.bits, [0], sign(null, signed, privateKey)));
  return {
    certificate: `-----BEGIN CERTIFICATE-----\n${btoa(String.fromCharCode(...der))}\n-----END CERTIFICATE-----\n`,
    key: privateKey.export({ type: "pkcs8", format: "pem" }) as string,
    keyDigest: createHash("sha256").update(key).digest("hex"),
  };
}
