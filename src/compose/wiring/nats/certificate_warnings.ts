/** Warns of certificates that are invalid or about to expire, instead of on each connection. */
import type { Alarm } from "../../../protocol/monitoring/alarms.ts";
import type { NatsOptions, Options, StreamingOptions } from "../../../config/mod.ts";
import type { CertificateFacts } from "../../../ports/network.ts";
import { type Nanos, nanosFromMillis } from "../../../protocol/units.ts";
import type { System } from "../../registry.ts";
import { optionalTextFile } from "../texts.ts";

/** The number of days before expiry at which to warn. */
const NOTICE = 30n;
const DAY: Nanos = nanosFromMillis(86_400_000);

/** A certificate file, and the consequence if a certificate in it is invalid. */
interface CertificateFile {
  readonly path: string;
  readonly purpose: string;
  readonly consequence: string;
}

/** Returns a line for each certificate of the embedded server that has expired, expires soon or is not yet valid. */
export function certificateWarnings(nats: NatsOptions, system: System): string[] {
  return watch(filesOf(nats), system)().map(({ text }) => text);
}

/** Reads the certificates that the server uses. The result returns the warnings at the time of its call. */
export function watchCertificates(
  { nats, streaming }: Pick<Options, "nats" | "streaming">,
  system: System,
): () => Alarm[] {
  return watch(streaming.natsServer === "" ? filesOf(nats) : clientFilesOf(streaming), system);
}

function filesOf({ tls, cluster, webSocket, leafNodes, mqtt, operators }: NatsOptions): CertificateFile[] {
  const blocks = {
    "clients": tls,
    "servers": cluster.tls,
    "browsers": webSocket.tls,
    "leaf nodes": leafNodes.tls,
    "MQTT clients": mqtt?.tls,
    "account resolvers": operators.resolverTls,
  };
  const remotes = leafNodes.remotes.filter(({ disabled }) => !disabled).map(({ tls }) => ["hubs", tls] as const);
  const bridges = mqtt?.bridges?.map(({ tls }) => ["remote brokers", tls] as const) ?? [];
  return [...Object.entries(blocks), ...remotes, ...bridges].flatMap(([who, block]) => {
    const { certFile = "", caFile = "", otherCerts = [] } = (block ?? {}) as Partial<NonNullable<NatsOptions["tls"]>>;
    const paths = [certFile, ...otherCerts.map((pair) => pair.certFile)];
    return [
      ...paths.map((path) => ({ path, purpose: "certificate", consequence: `${who} that check it do not connect` })),
      { path: caFile, purpose: "certificate authority", consequence: `${who} with a certificate of it are refused` },
    ];
  });
}

/** The same for connections to an external NATS server. */
export function ownCertificateWarnings(streaming: StreamingOptions, system: System): string[] {
  return watch(clientFilesOf(streaming), system)().map(({ text }) => text);
}

function clientFilesOf({ tls: { clientCert, clientCa } }: StreamingOptions): CertificateFile[] {
  return [
    { path: clientCert, purpose: "client certificate", consequence: "NATS servers that check it refuse this one" },
    {
      path: clientCa,
      purpose: "certificate authority",
      consequence: "NATS servers with a certificate of it are not trusted",
    },
  ];
}

/** A CA needs no warning if its file has a valid renewal with the same subject and key. */
function watch(files: readonly CertificateFile[], system: System): () => Alarm[] {
  const read = files.filter(({ path }) => path !== "").map((file) => ({
    file,
    certificates: certificatesIn(file, system),
  }));
  return () => {
    const now = system.clock.wall();
    const alarms = read.flatMap(({ file: { path, purpose, consequence }, certificates }) =>
      certificates.flatMap((each): Alarm[] => {
        const fault = validityFault(each, now);
        const isRenewal = (other: CertificateFacts) =>
          other.subject === each.subject && other.keyDigest === each.keyDigest && !validityFault(other, now);
        if (fault === undefined || (purpose === "certificate authority" && certificates.some(isRenewal))) return [];
        const kind = each.validFrom <= now && now <= each.validUntil ? "certificate_expiring" : "certificate_invalid";
        return [{ kind, text: `${each.subject} in "${path}" ${fault} ${consequence}` }];
      })
    );
    return [...new Map(alarms.map((alarm) => [alarm.text, alarm])).values()];
  };
}

function certificatesIn({ path, purpose }: CertificateFile, { files, network }: System): readonly CertificateFacts[] {
  return network.certificates(optionalTextFile(files, path, purpose) ?? "");
}

function validityFault({ validFrom, validUntil }: CertificateFacts, now: Nanos): string | undefined {
  if (validUntil < now) return `has expired on ${dayOf(validUntil)}:`;
  if (validFrom > now) return `is not valid before ${dayOf(validFrom)}: until then`;
  return validUntil < now + NOTICE * DAY ? `expires on ${dayOf(validUntil)}: from then on` : undefined;
}

function dayOf(time: Nanos): string {
  return new Date(Number(time / nanosFromMillis(1))).toISOString().slice(0, 10);
}
