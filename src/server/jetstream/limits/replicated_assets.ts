/**
 * The server's `max_ha_assets`, which limits the streams and consumers of all accounts that ask for more than one
 * replica. The leader checks it before it proposes, and does not count the requests that are in flight.
 */
import { type ApiError, ApiErrors, type ConsumerConfig, type StreamConfig } from "../../../protocol/jetstream/mod.ts";
import type { StreamChannel } from "../../../streaming/mod.ts";
import type { QuotaDependencies } from "./account_quota.ts";

/** Returns why a stream cannot be created with several replicas, or updated to have them. */
export function refusalOfReplicatedStream(deps: QuotaDependencies, config: StreamConfig): ApiError | undefined {
  const present = deps.machine.state.streams.get(config.name)?.stream?.config;
  if (config.num_replicas <= 1 || (present?.num_replicas ?? 1) > 1 || !isFull(deps)) return undefined;
  const description = `no suitable peers for placement, max_ha_assets of ${
    deps.serverLimits!.max_ha_assets
  } is reached`;
  return { ...ApiErrors.noSuitablePeers, description };
}

/** As {@link refusalOfReplicatedStream}, for a consumer with a name. */
export function refusalOfReplicatedConsumer(
  deps: QuotaDependencies,
  { stream, consumers }: StreamChannel,
  config: ConsumerConfig,
): ApiError | undefined {
  const present = consumers.get(config.name!)?.config;
  const isAdded = isReplicated(config, stream.config) && !(present && isReplicated(present, stream.config));
  return isAdded && isFull(deps) ? ApiErrors.insufficientResources : undefined;
}

/** By default, an ephemeral consumer has one replica unless the stream's retention depends on it. */
function isReplicated(
  { num_replicas: own, durable_name: durable, direct }: ConsumerConfig,
  stream: StreamConfig,
): boolean {
  const inherits = durable !== undefined || stream.retention !== "limits";
  return direct !== true && (own || (inherits ? stream.num_replicas : 1)) > 1;
}

function isFull({ machine, serverLimits: { max_ha_assets: limit = 0 } = {} }: QuotaDependencies): boolean {
  if (limit <= 0) return false;
  let count = 0;
  for (const { stream, consumers } of machine.state.channels.values()) {
    if (stream === undefined || stream.config.num_replicas <= 1) continue;
    count++;
    for (const { config } of consumers.values()) if (isReplicated(config, stream.config)) count++;
  }
  return count >= limit;
}
