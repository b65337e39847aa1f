/** `-check`: validates a configuration without opening a port or the store. */
import {
  certificateWarnings,
  choiceOf,
  ineffectiveNats,
  loadDeclarationTrial,
  loadPlugins,
  loginWarnings,
  STORES,
  type System,
} from "../compose/mod.ts";
import { checkFiles, checkStart, type Options, type RunRequest } from "../config/mod.ts";
import { StartFailed } from "../protocol/errors.ts";
import { isCurrentRuntime, needsCurrentRuntime, pemChecks, refusalForHttps, systemFiles } from "../system/mod.ts";
import { pageLoginWarnings, systemWith } from "./host.ts";
import { settingsForCurrentRuntime } from "./runtime_needs.ts";

/**
 * Returns the problems of a configuration, which include everything that a start would only warn of. `read` behaves like
 * `ConfigIo.read`.
 */
export async function configurationProblems(
  { options, warnings, stderr }: RunRequest,
  read: (path: string) => string,
): Promise<string[]> {
  return [
    ...stderr.split("\n").filter((line) => line !== ""),
    ...options.process.securityErrors ?? [],
    ...warnings,
    ...portProblems(options),
    ...unreadableCredentials(options, read),
    ...httpsProblems(options, read),
    ...isCurrentRuntime ? [] : settingsForCurrentRuntime(options).map((name) => needsCurrentRuntime(name).message),
    ...await refusalsOf(options, read),
  ];
}

/** Returns the warnings of settings that may be intended, and so do not fail the check. */
export function configurationWarnings({ options }: RunRequest, system: System = systemWith(systemFiles())): string[] {
  const { nats, streaming } = options;
  const embedded = streaming.natsServer === ""
    ? [...ineffectiveNats(nats), ...loginWarnings(nats), ...certificateWarnings(nats, system)]
    : [];
  return [
    ...embedded,
    ...pageLoginWarnings(options),
    ...missingDirectories(options, system),
    ...excessReplicas(options),
  ]
    .map((warning) => `warning: ${warning}`);
}

/** A service manager may create these directories just before the start. */
function missingDirectories({ nats: { logFile, pidFile } }: Options, { files }: System): string[] {
  return Object.entries({ log_file: logFile, pid_file: pidFile })
    .filter(([, path]) => path !== "" && !files.exists(path.replace(/[^\\/]*$/, "") || "."))
    .map(([key, path]) => `the directory of ${key} ${JSON.stringify(path)} does not exist: create it before the start`);
}

/** The cluster may have grown beyond the nodes that the file lists. */
function excessReplicas({ nats: { declaredStreams = [] }, streaming: { cluster } }: Options): string[] {
  const peers = cluster.clustered ? cluster.peers ?? [] : [];
  const nodes = peers.length === 0 ? Infinity : new Set([cluster.nodeId, ...peers]).size;
  return declaredStreams.filter(({ config }) => Number(config.num_replicas) > nodes).map(({ label, config }) =>
    `${label}: num_replicas is ${config.num_replicas}, but it is not created while the cluster has only ${nodes} nodes`
  );
}

function httpsProblems({ nats: { httpsPort, tls } }: Options, read: (path: string) => string): string[] {
  const refusal = httpsPort === 0 || !tls?.certFile ? undefined : refusalForHttps(read(tls.certFile));
  return refusal === undefined ? [] : [`${refusal}: make a new one`];
}

function unreadableCredentials({ nats }: Options, read: (path: string) => string): string[] {
  return nats.leafNodes.remotes.filter(({ credentials }) => credentials !== "").flatMap(({ credentials }) => {
    try {
      read(credentials);
      return [];
    } catch (error) {
      return `unable to read leafnode credentials file ${JSON.stringify(credentials)}: ${(error as Error).message}`;
    }
  });
}

async function refusalsOf(options: Options, read: (path: string) => string): Promise<string[]> {
  const refusal = checkStart(options, STORES) ?? checkFiles(options, read, pemChecks);
  if (refusal !== undefined) {
    const reason = refusal.line.replace(/^STREAM: Failed to start: /, "");
    return refusal.hint === undefined ? [reason] : [reason, refusal.hint];
  }
  const choice = choiceOf(options);
  const registry = await loadPlugins(choice);
  try {
    registry.get("journal", choice.journal).check(options);
  } catch (error) {
    if (!(error instanceof StartFailed)) throw error;
    return [error.message];
  }
  if (!options.nats.jetstream || (options.nats.declaredStreams ?? []).length === 0) return [];
  const { refusedDeclarations } = await loadDeclarationTrial();
  const system = systemWith(systemFiles());
  return await refusedDeclarations(options, system).finally(() => system.passwords.close());
}

/** Hosts that include every other host. `::` usually includes IPv4 too. */
const WILDCARDS = ["", "0.0.0.0", "::", "[::]"];

const PORT_MAX = 65_535;

/** Finds ports that do not exist or have two listeners, which a start reports only when it opens them. */
function portProblems({ nats, streaming }: Options): string[] {
  if (streaming.natsServer !== "") return [];
  const { cluster, leafNodes, webSocket, mqtt } = nats;
  const listeners = [
    { name: "clients", host: nats.host, port: nats.port },
    { name: "monitoring", host: nats.httpHost || nats.host, port: nats.httpsPort || nats.httpPort },
    { name: "routes", host: cluster.host, port: cluster.port },
    { name: "leaf nodes", host: leafNodes.host, port: leafNodes.port },
    { name: "WebSocket", host: webSocket.host, port: webSocket.port },
    { name: "MQTT", host: mqtt?.host ?? "", port: mqtt?.port ?? 0 },
  ].filter(({ port }) => port > 0);
  return listeners.flatMap(({ name, host, port }, index) => {
    if (port > PORT_MAX) return [`port ${port} for ${name} does not exist: choose one up to ${PORT_MAX}`];
    const first = listeners.slice(0, index).find((other) =>
      other.port === port && (other.host === host || WILDCARDS.includes(host) || WILDCARDS.includes(other.host))
    );
    return first === undefined ? [] : [`port ${port} is set for both ${first.name} and ${name}: change one of them`];
  });
}
