/** Validates a request that creates or updates a stream against the cluster and the other streams, before it is proposed. */
import { type Clock, sleep } from "../../../ports/clock.ts";
import type { Journal } from "../../../ports/journal.ts";
import {
  type ApiError,
  ApiErrors,
  type ConsumerConfig,
  extendedPublishOption,
  invalidStream,
  isCopying,
  JsonFields,
  parseRequest,
  randomTransformOf,
  readStreamConfigInSteps,
  settingOfNewerRelease,
  type StreamConfig,
  withReach,
} from "../../../protocol/jetstream/mod.ts";
import { type ServerLimits, withinWindowLimit } from "../../../protocol/jetstream/server_limits.ts";
import type { Millis } from "../../../protocol/units.ts";
import {
  filtersOf,
  type Machine,
  type Stream,
  type StreamChannel,
  type Subject,
  SubjectPatterns,
} from "../../../streaming/mod.ts";
import { type ApiRequest, isApiError } from "./api.ts";
import { refusalByVersion } from "../errors.ts";
import { allSupport, Feature } from "../../../protocol/features.ts";
import { Pauses, runInSlices } from "../../../ports/time_slices.ts";

export interface AdmissionDependencies {
  readonly machine: Machine;
  readonly journal: Journal;
  readonly clock: Clock;
  readonly clusterName: string;
  readonly serverLimits?: ServerLimits | undefined;
}

/** How long a request waits for the nodes of a new cluster to become voters. Clients wait 5 s by default. */
const VOTERS_TIMEOUT: Millis = 3_000;
const VOTERS_POLL_INTERVAL: Millis = 50;
/** A scan of subjects reads the clock after this many. */
const CLOCK_INTERVAL = 256;
/** A refusal names at most this many consumers. */
const NAMED_MAX = 100;

/** Returns the configuration to commit, or the reason to refuse the request. Throws SyntaxError. */
export async function admitStream(
  deps: AdmissionDependencies,
  request: ApiRequest,
  action: "create" | "update",
): Promise<StreamConfig | ApiError> {
  const { machine, journal, clock } = deps;
  const pauses = new Pauses(clock);
  const given = parseRequest(request.text);
  const [name = ""] = request.names;
  const configOf = (name: string) => machine.state.streams.get(name)?.stream?.config;
  const read = (replicas: number) => {
    const isClustered = journal.describe !== undefined;
    const { isLenient } = request;
    const surroundings = { replicas, isClustered, clusterName: deps.clusterName, present: configOf(name), isLenient };
    return runInSlices(readStreamConfigInSteps(given, surroundings), clock);
  };
  const unlimited = await read(Infinity);
  if (isApiError(unlimited)) return unlimited;
  const recorded = withReach(unlimited, request.reach, configOf(name));
  const isDefaultWindow = !new JsonFields(given).whole("duplicate_window");
  const requested = withinWindowLimit(deps.serverLimits ?? {}, recorded, isDefaultWindow);
  if (isApiError(requested)) return requested;
  // The `nats` tool sets `allow_atomic` unasked, so during an upgrade the reply shows it off and batches are refused.
  const { allow_atomic: _atomic, ...withoutAtomic } = requested;
  const isUpgrading = !allSupport(journal, Feature.publishOptions);
  const config = isUpgrading && configOf(name)?.allow_atomic !== true ? withoutAtomic : requested;
  if (config.name !== name) return ApiErrors.streamMismatch;
  const voters = () => journal.describe?.().members.filter(({ voter }) => voter).length ?? 1;
  const deadline = clock.now() + VOTERS_TIMEOUT;
  while (config.num_replicas > voters()) {
    const refusal = await read(voters());
    if (!isApiError(refusal)) break;
    if (refusal.err_code !== ApiErrors.noSuitablePeers.err_code) return refusal;
    if (clock.now() >= deadline) {
      return journal.describe!().members.length >= config.num_replicas ? ApiErrors.notLeader : refusal;
    }
    await sleep(clock, VOTERS_POLL_INTERVAL);
  }
  const unwanted = action === "update"
    ? await refusalOfRetention(config, machine.state.streams.get(name), pauses)
    : undefined;
  const hasOldNodes = !allSupport(journal, Feature.unrestrictedConfigs);
  const setting = hasOldNodes ? settingOfNewerRelease(config, configOf(name)) : undefined;
  const option = extendedPublishOption(config);
  const random = randomTransformOf(config);
  const problem = (action === "create" ? refusalOfCreation(config) : undefined) ??
    refusalOfMessageSize(config, configOf) ??
    unwanted ?? (action === "update" ? refusalOfConsumerLimits(config, machine.state.streams.get(name)) : undefined) ??
    (setting === undefined ? undefined : refusalByVersion(journal, Feature.unrestrictedConfigs, setting)) ??
    (random === undefined ? undefined : refusalByVersion(journal, Feature.randomTransforms, random)) ??
    (option === undefined ? undefined : refusalByVersion(journal, Feature.publishOptions, option));
  if (problem !== undefined) return problem;
  const { mirror } = config;
  const origin = mirror === undefined || mirror.external !== undefined ? undefined : configOf(mirror.name);
  return origin === undefined ? config : { ...config, mirror_direct: origin.allow_direct };
}

function refusalOfCreation({ sealed, mirror, mirror_direct: isDirect }: StreamConfig): ApiError | undefined {
  if (sealed) return invalidStream("stream configuration for create can not be sealed");
  return isDirect && mirror === undefined
    ? invalidStream("stream has no mirror but does have mirror direct")
    : undefined;
}

/** A changed limit must hold for the present consumers. */
function refusalOfConsumerLimits(wanted: StreamConfig, channel: StreamChannel | undefined): ApiError | undefined {
  const exceeds = (config: ConsumerConfig) =>
    (["max_ack_pending", "inactive_threshold"] as const).some((key) => {
      const limit = wanted.consumer_limits?.[key] ?? Infinity;
      return limit !== channel?.stream.config.consumer_limits?.[key] && (config[key] ?? 0) > limit;
    });
  const names = [...channel?.consumers.values() ?? []].filter(({ config }) => !isCopying(config) && exceeds(config))
    .slice(0, NAMED_MAX).map(({ name }) => name);
  if (names.length === 0) return undefined;
  return { code: 500, err_code: 10069, description: `change to limits violates consumers: ${names.join(", ")}` };
}

/** Interest retention would delete the messages that no consumer's filter matches, although nobody has read them. */
async function refusalOfRetention(
  { retention }: StreamConfig,
  channel: StreamChannel | undefined,
  pauses: Pauses,
): Promise<ApiError | undefined> {
  if (retention !== "interest" || channel === undefined || channel.stream.config.retention !== "limits") return;
  const filters = [...channel.consumers.values()].filter(({ config }) => config.direct !== true)
    .flatMap(({ config }) => filtersOf(config).length === 0 ? [">"] : filtersOf(config));
  if (filters.includes(">")) return;
  const patterns = new SubjectPatterns([...new Set(filters)]);
  let count = 0;
  for (const subject of subjectsOf(channel.stream)) {
    if (filters.length > 0 && patterns.matches(subject.bytes)) {
      if (++count % CLOCK_INTERVAL === 0 && pauses.isDue) await pauses.pause();
      continue;
    }
    return invalidStream(
      `interest retention would delete the messages on ${JSON.stringify(subject.name)}, which no consumer wants: ` +
        "create a consumer for them, or purge them first",
    );
  }
}

function subjectsOf({ index, contents }: Stream): Iterable<Pick<Subject, "name" | "bytes">> {
  return index?.subjects() ?? Array.from(contents.subjects(), ({ name }) => {
    const bytes = new TextEncoder().encode(name);
    return { name, bytes: { bytes, start: 0, end: bytes.length } };
  });
}

/** A stream must accept the largest message that an origin on this server accepts. */
function refusalOfMessageSize(
  { max_msg_size: most, mirror, sources = [] }: StreamConfig,
  configOf: (name: string) => StreamConfig | undefined,
): ApiError | undefined {
  const isTooSmall = most > 0 && (mirror === undefined ? sources : [mirror])
    .some(({ name, external }) => external === undefined && (configOf(name)?.max_msg_size ?? 0) > most);
  if (!isTooSmall) return undefined;
  return mirror === undefined ? ApiErrors.sourceMessageSize : ApiErrors.mirrorMessageSize;
}
