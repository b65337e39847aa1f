/** Chooses among several certificates by the host name in the client's first handshake message. */
import type { Connection, TlsOptions } from "../../ports/network.ts";
import { networkFailure, withTimeLimit } from "../network/network_failures.ts";
import { parsedCertificates } from "./certificates.ts";
import { ReplayedConnection } from "./replayed_connection.ts";
import type { Certificate } from "./x509/certificate.ts";
import { isValidFor } from "./x509/names.ts";

const RECORD_HEADER = 5;
const MAX_RECORD = RECORD_HEADER + 16_384;
const HANDSHAKE = 0x16;
/** The record header, the message header, the version and the random bytes. */
const SESSION_ID_AT = RECORD_HEADER + 4 + 2 + 32;
const SERVER_NAME = 0;

/**
 * Returns the options with the chosen certificate, and a connection that yields the inspected bytes again. Rejects with
 * NetworkFailed; the connection is closed then.
 */
export async function chooseCertificate(
  raw: Connection,
  options: TlsOptions & { readonly timeout: number },
): Promise<readonly [Connection, TlsOptions]> {
  const action = "TLS handshake error";
  try {
    const hello = await withTimeLimit(firstRecord(raw), options.timeout, action);
    const name = requestedName(hello);
    const isValid = ({ certificate = "" }: Pick<TlsOptions, "certificate">) =>
      parsedCertificates(certificate).slice(0, 1).some((own) => isValidFor(own, name) || isOnlyNamed(own, name));
    const chosen = name === "" || isValid(options) ? undefined : options.otherCertificates?.find(isValid);
    return [new ReplayedConnection(raw, hello), { ...options, ...chosen }];
  } catch (cause) {
    void raw.close();
    throw networkFailure(action, cause);
  }
}

/** Some clients accept the common name of a certificate that has no DNS name. */
function isOnlyNamed({ names, subjectParts }: Certificate, host: string): boolean {
  const commonNames = subjectParts.flat().filter(({ type }) => type === "CN").map(({ value }) => value.toLowerCase());
  return names.dnsNames.length === 0 && [host, host.replace(/^[^.]+/, "*")].some((name) => commonNames.includes(name));
}

/** Reads until a handshake record is complete, or cannot become complete. */
async function firstRecord(connection: Connection): Promise<Uint8Array> {
  const bytes = new Uint8Array(MAX_RECORD);
  const view = new DataView(bytes.buffer);
  let length = 0;
  do {
    const count = await connection.read(bytes.subarray(length));
    if (count === 0) break;
    length += count;
  } while (bytes[0] === HANDSHAKE && length < Math.min(MAX_RECORD, RECORD_HEADER + view.getUint16(3)));
  return bytes.slice(0, length);
}

/** Returns the host name of a ClientHello (RFC 6066, section 3) in lower case; empty if it has none or is malformed. */
export function requestedName(hello: Uint8Array): string {
  const byteAt = (at: number) => hello[at] ?? 0;
  const wordAt = (at: number) => byteAt(at) << 8 | byteAt(at + 1);
  const suitesAt = SESSION_ID_AT + 1 + byteAt(SESSION_ID_AT);
  const compressionsAt = suitesAt + 2 + wordAt(suitesAt);
  for (let at = compressionsAt + 1 + byteAt(compressionsAt) + 2; at < hello.length; at += 4 + wordAt(at + 2)) {
    if (wordAt(at) !== SERVER_NAME) continue;
    // The extension's type and length, the list's length, and the name's type and length precede the name.
    const name = new TextDecoder().decode(hello.subarray(at + 9, at + 9 + wordAt(at + 7)));
    return /^[\w.-]+$/.test(name) ? name.toLowerCase() : "";
  }
  return "";
}
