/** `-check`: validates a configuration without opening a port or the store. */
import { choiceOf, ineffectiveNats, loadDeclarationTrial, loadPlugins, loginWarnings, STORES } from "../compose/mod.ts";
import { checkFiles, checkStart, type Options, type RunRequest } from "../config/mod.ts";
import { StartFailed } from "../protocol/errors.ts";
import { isCurrentRuntime, needsCurrentRuntime, systemFiles } from "../system/mod.ts";
import { systemWith } from "./host.ts";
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
    ...portConflicts(options),
    ...isCurrentRuntime ? [] : settingsForCurrentRuntime(options).map((name) => needsCurrentRuntime(name).message),
    ...await refusalsOf(options, read),
  ];
}

/** Returns the warnings of settings that may be intended, and so do not fail the check. */
export function configurationWarnings({ options: { nats, streaming } }: RunRequest): string[] {
  const warnings = streaming.natsServer === "" ? [...ineffectiveNats(nats), ...loginWarnings(nats)] : [];
  return warnings.map((warning) => `warning: ${warning}`);
}

async function refusalsOf(options: Options, read: (path: string) => string): Promise<string[]> {
  const refusal = checkStart(options, STORES) ?? checkFiles(options, read);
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

/** Finds listeners that are configured on the same port, which a start reports only when it opens the second one. */
function portConflicts({ nats, streaming }: Options): string[] {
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
    const first = listeners.slice(0, index).find((other) =>
      other.port === port && (other.host === host || WILDCARDS.includes(host) || WILDCARDS.includes(other.host))
    );
    return first === undefined ? [] : [`port ${port} is set for both ${first.name} and ${name}: change one of them`];
  });
}
