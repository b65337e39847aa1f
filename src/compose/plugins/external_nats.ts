/** The plugin for an external NATS server. */
import type { NatsTlsOptions, Options } from "../../config/mod.ts";
import type { MessageBus } from "../../ports/message_bus.ts";
import {
  type ClientBusOptions,
  type ClientTls,
  connectBus,
  connectClient,
  NatsFailed,
  redactedUrl,
  serverUrls,
  UserConnection,
} from "../../nats/client/mod.ts";
import { unusedNatsServer } from "../../nats/embedded/mod.ts";
import { hostPort } from "../../protocol/addresses.ts";
import { StartFailed } from "../../protocol/errors.ts";
import type { BusPlugin, Nats, System } from "../registry.ts";
import { ownCertificateWarnings } from "../wiring/nats/certificate_warnings.ts";
import { monitoringPage } from "./embedded_nats.ts";
import { embeddedOptions } from "../wiring/nats/embedded_options.ts";
import { given } from "../wiring/given.ts";
import { optionalTextFile } from "../wiring/texts.ts";

const UNVERIFIED_WARNING = "TLS certificate chain and hostname will not be verified. DO NOT USE IN PRODUCTION!";

export const externalNats: BusPlugin = {
  async start(options, system): Promise<Nats> {
    const { streaming } = options;
    for (const warning of ownCertificateWarnings(streaming, system)) system.log.warn(warning);
    const base = clientOptions(options, system);
    let warned = !streaming.tls.insecure;
    const buses: MessageBus[] = [];
    const { network, clock, random, natsLog } = system;
    const unused = unusedNatsServer(embeddedOptions(options, system), { network, clock, random, log: natsLog });
    const connect = async (role: string) => {
      const bus = await open({ ...base, name: `_NSS-${streaming.clusterId}-${role}` }, system);
      buses.push(bus);
      if (!warned) system.log.warn(UNVERIFIED_WARNING);
      warned = true;
      return bus;
    };
    return {
      url: base.servers[0] ?? "",
      connect,
      obstacleToJetStream: "with an external NATS server, enable JetStream on that server",
      page: (path, query) => monitoringPage(unused, options.nats, path, query),
      reload() {},
      async close() {
        await Promise.all(buses.map((bus) => bus.close()));
        await unused.close();
      },
    };
  },
};

/** Connects with a server's options: to its external NATS server, or else to its embedded one. */
export async function connectBeside(options: Options, role: string, system: System): Promise<MessageBus> {
  const name = `_NSS-${options.streaming.clusterId}-${role}`;
  return await open({ ...besideOptions(options, system), name }, system);
}

/** As {@link connectBeside}, on behalf of a person. */
export async function connectUserBeside(options: Options, role: string, system: System): Promise<UserConnection> {
  const client = { ...besideOptions(options, system), name: `_NSS-${options.streaming.clusterId}-${role}` };
  try {
    return new UserConnection(await connectClient(client, system));
  } catch (error) {
    throw error instanceof NatsFailed ? new StartFailed(error.message, 1, { cause: error }) : error;
  }
}

export type { UserConnection };

/** Returns the URLs that {@link connectBeside} dials, without credentials. */
export function placeBeside(options: Options, system: System): string {
  return besideOptions(options, system).servers.map(redactedUrl).join(", ");
}

/** Returns the URLs and credentials for {@link connectBeside}. */
export function besideOptions(options: Options, system: System): Omit<ClientBusOptions, "name"> {
  const { streaming, nats } = options;
  if (streaming.natsServer !== "") return clientOptions(options, system);
  const host = nats.host === "" || isAnyAddress(nats.host) ? "localhost" : nats.host;
  const natsServer = `nats://${hostPort(host, nats.port)}`;
  // Without TLS or JetStream, these may be the default options rather than the server's.
  const isInfoFirst = nats.tls === undefined ? nats.jetstream : nats.tls.handshakeFirst === false;
  const client = { ...clientOptions({ ...options, streaming: { ...streaming, natsServer } }, system), isInfoFirst };
  return nats.tls === undefined ? client : { ...client, tls: tlsBeside(nats.tls, client.tls, system) };
}

/**
 * Pins the server's own certificate, regardless of its issuer, and presents it if the server requires a client certificate.
 */
function tlsBeside(
  { certFile, keyFile, verify }: NatsTlsOptions,
  asked: ClientTls = {},
  { files, network }: System,
): ClientTls {
  const certificate = optionalTextFile(files, certFile, "certificate") ?? "";
  const [known] = network.certificates(certificate);
  const own = verify && asked.certificate === undefined
    ? { certificate, key: optionalTextFile(files, keyFile, "key") }
    : {};
  return { ...asked, ...(known === undefined ? {} : { trustedKeys: [known.keyDigest] }), ...own };
}

function isAnyAddress(host: string): boolean {
  return host === "0.0.0.0" || host === "::";
}

async function open(options: ClientBusOptions, { network, clock, random, log }: System): Promise<MessageBus> {
  try {
    return await connectBus(options, { network, clock, random, log });
  } catch (error) {
    throw error instanceof Error ? new StartFailed(error.message, 1, { cause: error }) : error;
  }
}

/** Throws StartFailed for a malformed URL. */
function serversIn(text: string): string[] {
  try {
    return serverUrls(text);
  } catch (error) {
    throw error instanceof NatsFailed ? new StartFailed(error.message, 1, { cause: error }) : error;
  }
}

function clientOptions({ nats, streaming }: Options, { files, network }: System): Omit<ClientBusOptions, "name"> {
  const { tls } = streaming;
  // The NATS flags, such as `-user`, take precedence over the streaming options, as in the Go server.
  const { user, password } = nats.user === "" ? { user: streaming.username, password: streaming.password } : nats;
  const secured = streaming.secure || tls.clientCert !== "" || tls.clientCa !== "" || tls.insecure ||
    tls.serverName !== "";
  const texts = given({
    authorities: optionalTextFile(files, tls.clientCa, "certificate authority"),
    certificate: optionalTextFile(files, tls.clientCert, "client certificate"),
    key: optionalTextFile(files, tls.clientKey, "client key"),
  });
  const refusal = network.refusalOfPem?.(texts);
  if (refusal !== undefined) throw new StartFailed(`nats: error loading TLS files: ${refusal}`);
  return {
    servers: serversIn(streaming.natsServer),
    user: user || undefined,
    password: password || undefined,
    token: nats.token || streaming.token || undefined,
    credentials: optionalTextFile(files, streaming.credentials, "credentials"),
    nkeySeed: optionalTextFile(files, streaming.nkeySeedFile, "nkey seed"),
    ...(secured ? { tls: { ...texts, serverName: tls.serverName || undefined, insecure: tls.insecure } } : {}),
  };
}
