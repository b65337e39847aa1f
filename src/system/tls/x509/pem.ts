/** Reads the certificates of a PEM text (RFC 7468), and reports each block that cannot be used. */
import { latin1 } from "../../../protocol/bytes/bytes.ts";
import { type Certificate, parseCertificate } from "./certificate.ts";
import { Malformed } from "./der.ts";

export interface PemContent {
  readonly certificates: readonly Certificate[];
  /** What is wrong with the first unusable block, and its line. */
  readonly fault: string | undefined;
}

const CERTIFICATE = /^(X509 |TRUSTED )?CERTIFICATE$/;
/** These blocks are often in one file with certificates, and say nothing about trust. */
const HARMLESS = /(KEY|PARAMETERS|REQUEST)$/;
/** The first branch skips a comment, with which operators disable a certificate. */
const MARKER = /^[ \t]*#.*|-{4,}(BEGIN|END) ([A-Z0-9 ]+)-*/gm;

export function readPem(text: string): PemContent {
  const certificates: Certificate[] = [];
  let fault: string | undefined;
  const report = (at: number, what: string) => fault ??= `line ${text.slice(0, at).split("\n").length}: ${what}`;
  let open: RegExpExecArray | undefined;
  const reportOpen = () => open && report(open.index, `the ${open[2]} block has no END line: the file is incomplete`);
  for (const marker of text.matchAll(MARKER)) {
    const { 0: found, 1: kind, 2: label = "", index } = marker;
    if (kind === undefined) continue;
    // The runtime skips such a block without an error.
    if (found !== `-----${kind} ${label}-----` || index > 0 && !/[\r\n]/.test(text.charAt(index - 1))) {
      report(index, `"-----${kind} ${label}-----" must be on a line of its own, without indentation`);
    }
    if (kind === "BEGIN") reportOpen();
    else if (open?.[2] !== label) report(index, `the ${label} block has no BEGIN line`);
    else if (!HARMLESS.test(label)) {
      const read = certificateIn(label, text.slice(open.index + open[0].length, index));
      if (typeof read === "string") report(open.index, read);
      else certificates.push(read);
    }
    open = kind === "BEGIN" ? marker : undefined;
  }
  reportOpen();
  return { certificates, fault };
}

/** Returns the certificate, or the fault. */
function certificateIn(label: string, body: string): Certificate | string {
  if (label.endsWith("CRL")) return "revocation lists are not supported: remove the block";
  if (!CERTIFICATE.test(label)) return `a ${label} block is not supported: convert it to certificates`;
  let binary: string;
  try {
    binary = atob(body);
  } catch {
    return "the certificate is not valid Base64";
  }
  const bytes = new Uint8Array(binary.length);
  for (let at = 0; at < bytes.length; at++) bytes[at] = binary.charCodeAt(at);
  const certificate = parseCertificate(bytes);
  if (!(certificate instanceof Malformed)) return certificate;
  if (label.startsWith("TRUSTED")) return 'trust settings are not supported: remove them with "openssl x509"';
  return `x509: malformed certificate: ${certificate.message}`;
}

export function pemOf({ raw }: Pick<Certificate, "raw">): string {
  return `-----BEGIN CERTIFICATE-----\n${btoa(latin1(raw)).replace(/.{1,64}/g, "$&\n")}-----END CERTIFICATE-----\n`;
}
