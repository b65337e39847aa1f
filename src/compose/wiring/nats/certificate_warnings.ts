/** Warns at start-up of certificates that are invalid or about to expire, instead of on each connection. */
import type { NatsOptions, StreamingOptions } from "../../../config/mod.ts";
import type { CertificateFacts } from "../../../ports/network.ts";
import { type Nanos, nanosFromMillis } from "../../../protocol/units.ts";
import type { System } from "../../registry.ts";
import { optionalTextFile } from "../texts.ts";

/** The number of days before expiry at which to warn. */
const NOTICE = 14n;
const DAY: Nanos = nanosFromMillis(86_400_000);

/** A certificate file, and the consequence if a certificate in it is invalid. */
interface CertificateFile {
  readonly path: string;
  readonly purpose: string;
  readonly consequence: string;
}

/** Returns a line for each certificate of the embedded server that has expired, expires soon or is not yet valid. */
export function certificateWarnings(nats: NatsOptions, system: System): string[] {
  return warningsOf(filesOf(nats), system);
}

/** Reads the server's own certificates. The result returns a line for each one that is invalid at the time of its call. */
export function watchCertificates(nats: NatsOptions, system: System): () => string[] {
  const own = filesOf(nats).filter(({ path, purpose }) => path !== "" && purpose === "certificate")
    .flatMap((file) => certificatesIn(file, system).slice(0, 1).map((certificate) => ({ file, certificate })));
  return () => [...new Set(own.flatMap(({ file, certificate }) => lineOf(file, certificate, system.clock.wall(), 0n)))];
}

function filesOf({ tls, cluster, webSocket, leafNodes, mqtt }: NatsOptions): CertificateFile[] {
  const blocks = {
    "clients": tls,
    "servers": cluster.tls,
    "browsers": webSocket.tls,
    "leaf nodes": leafNodes.tls,
    "MQTT clients": mqtt?.tls,
  };
  return Object.entries(blocks).flatMap(([who, block]) => {
    const { certFile = "", caFile = "", otherCerts = [] } = (block ?? {}) as Partial<NonNullable<NatsOptions["tls"]>>;
    const paths = [certFile, ...otherCerts.map((pair) => pair.certFile)];
    return [
      ...paths.map((path) => ({ path, purpose: "certificate", consequence: `${who} that check it do not connect` })),
      { path: caFile, purpose: "certificate authority", consequence: `${who} with a certificate of it are refused` },
    ];
  });
}

/** The same for connections to an external NATS server. */
export function ownCertificateWarnings({ tls }: StreamingOptions, system: System): string[] {
  const { clientCert, clientCa } = tls;
  return warningsOf([
    { path: clientCert, purpose: "client certificate", consequence: "NATS servers that check it refuse this one" },
    {
      path: clientCa,
      purpose: "certificate authority",
      consequence: "NATS servers with a certificate of it are not trusted",
    },
  ], system);
}

function warningsOf(files: readonly CertificateFile[], system: System): string[] {
  const now = system.clock.wall();
  return files.flatMap((file) => certificatesIn(file, system).flatMap((each) => lineOf(file, each, now, NOTICE)));
}

function certificatesIn({ path, purpose }: CertificateFile, { files, network }: System): readonly CertificateFacts[] {
  return network.certificates(optionalTextFile(files, path, purpose) ?? "");
}

/** `notice` is the number of days before expiry at which to warn. */
function lineOf(file: CertificateFile, certificate: CertificateFacts, now: Nanos, notice: bigint): string[] {
  const fault = validityFault(certificate, now, notice);
  return fault === undefined ? [] : [`${certificate.subject} in "${file.path}" ${fault} ${file.consequence}`];
}

function validityFault({ validFrom, validUntil }: CertificateFacts, now: Nanos, notice: bigint): string | undefined {
  if (validUntil < now) return `has expired on ${dayOf(validUntil)}:`;
  if (validFrom > now) return `is not valid before ${dayOf(validFrom)}: until then`;
  return validUntil < now + notice * DAY ? `expires on ${dayOf(validUntil)}: from then on` : undefined;
}

function dayOf(time: Nanos): string {
  return new Date(Number(time / nanosFromMillis(1))).toISOString().slice(0, 10);
}
