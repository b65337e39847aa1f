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
export function certificateWarnings(
  { tls, cluster, webSocket, leafNodes, mqtt }: NatsOptions,
  system: System,
): string[] {
  return [["clients", tls], ["servers", cluster.tls], ["browsers", webSocket.tls], ["leaf nodes", leafNodes.tls], [
    "MQTT clients",
    mqtt?.tls,
  ]]
    .flatMap(([who, block]) => {
      const { certFile = "", caFile = "", otherCerts = [] } = (block ?? {}) as Partial<NonNullable<NatsOptions["tls"]>>;
      const paths = [certFile, ...otherCerts.map((pair) => pair.certFile)];
      return warningsOf([
        ...paths.map((path) => ({ path, purpose: "certificate", consequence: `${who} that check it do not connect` })),
        { path: caFile, purpose: "certificate authority", consequence: `${who} with a certificate of it are refused` },
      ], system);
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

function warningsOf(files: readonly CertificateFile[], { files: disk, network, clock }: System): string[] {
  const now = clock.wall();
  return files.flatMap(({ path, purpose, consequence }) =>
    network.certificates(optionalTextFile(disk, path, purpose) ?? "").flatMap((certificate) => {
      const fault = validityFault(certificate, now);
      return fault === undefined ? [] : [`${certificate.subject} in "${path}" ${fault} ${consequence}`];
    })
  );
}

function validityFault({ validFrom, validUntil }: CertificateFacts, now: Nanos): string | undefined {
  if (validUntil < now) return `has expired on ${dayOf(validUntil)}:`;
  if (validFrom > now) return `is not valid before ${dayOf(validFrom)}: until then`;
  return validUntil < now + NOTICE * DAY ? `expires on ${dayOf(validUntil)}: from then on` : undefined;
}

function dayOf(time: Nanos): string {
  return new Date(Number(time / nanosFromMillis(1))).toISOString().slice(0, 10);
}
