/** The INFO that clients get. */
import { API_LEVEL } from "../../../protocol/jetstream_level.ts";
import { advertisedAddress, ownUrls } from "../addresses.ts";
import type { ClusterView } from "../cluster_view.ts";
import type { EmbeddedNatsOptions } from "../embedded_nats_options.ts";

export interface InfoSource {
  readonly serverId: string;
  readonly serverName: string;
  readonly version: string;
  readonly options: EmbeddedNatsOptions;
  readonly port: number;
  readonly maxPayload: number;
  readonly authRequired: boolean;
  readonly cluster: ClusterView;
  readonly lameDuck: boolean;
}

export interface InfoClient {
  readonly id: number;
  /** `undefined` while it is not known. */
  readonly address: string | undefined;
  /** `undefined` if the server sends no nonce. */
  readonly nonce: string | undefined;
}

/** URLs beyond this size are omitted: node-nats 1.x hangs unless INFO ends within its first 4096 bytes. */
const MAX_URL_BYTES = 2_800;

/** The JSON of INFO for one client. */
export function clientInfo(source: InfoSource, client: InfoClient): object {
  const { options } = source;
  const advertised = advertisedAddress(options, source.port);
  const tls = options.tls;
  const urls = connectUrls(source);
  return {
    server_id: source.serverId,
    server_name: source.serverName,
    version: source.version,
    proto: 1,
    go: "deno",
    host: advertised?.host ?? options.host,
    port: advertised?.port ?? source.port,
    headers: options.noHeaderSupport !== true,
    ...(source.authRequired ? { auth_required: true } : {}),
    ...(tls === undefined ? {} : tls.allowNonTls === true ? { tls_available: true } : { tls_required: true }),
    ...(tls?.verify === true || tls?.verifyAndMap === true ? { tls_verify: true } : {}),
    ...(options.jetstream === true && options.isJetStreamOff !== true ? { jetstream: true, api_lvl: API_LEVEL } : {}),
    max_payload: source.maxPayload,
    client_id: client.id,
    client_ip: client.address,
    ...(client.nonce === undefined ? {} : { nonce: client.nonce }),
    ...(source.cluster.name === undefined ? {} : { cluster: source.cluster.name }),
    ...(urls.length === 0 ? {} : { connect_urls: urls }),
    ...(source.lameDuck ? { ldm: true } : {}),
  };
}

/**
 * Returns the client URLs of the cluster, this server's first. The list is empty with `no_advertise`, and until there
 * has been another server: behind a container's published port, the server's own address may be unreachable.
 */
function connectUrls(source: InfoSource): string[] {
  if (!source.cluster.hadPeers || source.options.cluster?.noAdvertise === true) return [];
  const own = source.lameDuck ? [] : ownUrls(source.options, source.port);
  const urls: string[] = [];
  let bytes = 0;
  for (const url of new Set([...own, ...source.cluster.peerUrls])) {
    bytes += url.length + 3;
    if (bytes > MAX_URL_BYTES) break;
    urls.push(url);
  }
  return urls;
}
