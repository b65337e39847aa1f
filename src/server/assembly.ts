/** Wires a server's components together. Each gets only the dependencies that it uses. */
import { roomOn } from "../protocol/disk_budget.ts";
import type { ClusterClock } from "../ports/clock.ts";
import type { Journal } from "../ports/journal.ts";
import { LimitedLog } from "../ports/limited_log.ts";
import { NO_OUTPUT } from "../ports/output_pace.ts";
import type { Corruption } from "../ports/store.ts";
import { required } from "../protocol/assert.ts";
import type { Nuid } from "../protocol/nuid.ts";
import type { ServerInfo } from "../protocol/messages/stored_records.ts";
import type { Awaitable } from "../protocol/units.ts";
import type { Machine } from "../streaming/mod.ts";
import { ClusterLimits, type Failover } from "./failover/mod.ts";
import { Expiry, type Losses, MessageReader, Outbound, type Recorder, Replica, type Timers } from "./replica/mod.ts";
import { DeadLetters, Deliverer, EffectPerformer, Router, Sessions, Subscriptions } from "./stan/mod.ts";
import { EarlyRequests, Publisher } from "./publish/mod.ts";
import { adminAccounts, AdminEndpoint } from "./admin_endpoint.ts";
import { LeaderRole } from "./leader_role.ts";
import type { JetStream, StreamLoader } from "./jetstream/mod.ts";
import type { ServerDependencies } from "./server_dependencies.ts";
import { HealthMonitor, type Place } from "./health_monitor.ts";
import { UserBus } from "./user_bus.ts";
import type { Broker } from "./mqtt/mod.ts";
import { MemoryAdmission, memoryWarnings } from "./memory/mod.ts";

/** What a publish in flight is taken to add to an index: a new key. */
const UNSTORED_MESSAGE_BYTES = 110;

/** The components that exist before assembly. */
export interface Core {
  readonly machine: Machine;
  readonly recorder: Recorder;
  readonly journal: Journal;
  readonly timers: Timers;
  readonly nuid: Nuid;
  readonly serverId: string;
  readonly info: () => ServerInfo;
  readonly belongTo: (identity: string) => Awaitable<void>;
  readonly losses: Losses;
  /** The corruption that the store found. */
  readonly damages: readonly Corruption[] | undefined;
}

export interface Assembled {
  readonly publisher: Publisher;
  readonly deliverer: Deliverer;
  readonly leaderRole: LeaderRole;
  readonly replica: Replica;
  readonly jetstream: JetStream | undefined;
  readonly mqtt: Broker | undefined;
  /** Only in a cluster. */
  readonly buffers: Failover | undefined;
  /** Only in a cluster. */
  readonly clusterLimits: ClusterLimits | undefined;
  /** `reader` and `refusals` must be closed at shutdown. */
  readonly reader: MessageReader;
  readonly refusals: LimitedLog;
  readonly health: HealthMonitor;
  readonly memory: MemoryAdmission;
}

export function assemble(deps: ServerDependencies & { readonly clock: ClusterClock }, core: Core): Assembled {
  const { store, clock, log, settings, partitions } = deps;
  const refusals = new LimitedLog(log, clock, "refused requests");
  // Only the admin endpoint gets the bus itself: every other part acts for users.
  const bus = new UserBus(deps.bus, { refusals });
  const { clustered } = settings;
  const { machine, recorder, journal, timers, info, nuid } = core;
  const earlyRequests = partitions === undefined ? undefined : new EarlyRequests(clock);
  const delivered = (count: number) => memory.delivered(count);
  const outbound = new Outbound({ bus, journal, recorder, timers, clock, log, delivered });
  const { memory: budget, output = NO_OUTPUT } = deps;
  const stored = recorder.channels;
  const memory: MemoryAdmission = new MemoryAdmission({
    budget,
    machine,
    journal,
    outbound,
    output,
    clock,
    stored,
    ...settings,
  });
  const reader = new MessageReader({ machine, recorder, journal, losses: core.losses, clock, log });
  const common = {
    ...{ machine, recorder, reader, journal, outbound, bus },
    ...{ clock, log, refusals, info, earlyRequests, clustered, memory },
  };
  const publisher = new Publisher({ ...common, batchMessages: settings.batchMessages });
  memory.include((sums) => {
    sums.indexes += memory.copies * UNSTORED_MESSAGE_BYTES * publisher.unstoredCount;
    return 0;
  });
  const deliverer = new Deliverer({ ...common, timers, readBytes: settings.buffers?.deliveries });
  const sessions = new Sessions({ ...common, publisher, heartbeatTimeout: settings.heartbeatTimeout });
  const subscriptions = new Subscriptions({ ...common, publisher, deliverer, partitions, nuid, ...settings });
  const handlers = { sessions, publisher, subscriptions };
  const router = new Router(bus, handlers);
  const failover = clustered ? required(deps.failover, "the code for a leader change") : undefined;
  const buffers = failover &&
    new failover.Failover({ bus, clock, handlers, machine, budget });
  const expiry = new Expiry(common);
  const commands = {
    ...common,
    nuid,
    partitions,
    serverId: core.serverId,
    maxPayload: () => bus.maxPayload,
    publisher,
    deliverer,
  };
  const { limits } = settings;
  const clusterLimits = clustered ? new ClusterLimits({ machine, journal, log, configured: limits }) : undefined;
  const jetstream = deps.jetstream?.({
    ...common,
    bus: new UserBus(deps.bus, { refusals, isJetStreamClient: true }),
    busIn: (account) => new UserBus(deps.bus.inAccount!(account), { refusals, isJetStreamClient: true }),
    publisher,
    deliverer,
    timers,
    nuid,
    keep: buffers?.keepPublish,
    withdraw: buffers?.withdrawPublishes,
  });
  const mqtt = jetstream && deps.mqtt?.({ ...common, publisher, ready: jetstream.ready });
  if (mqtt !== undefined) memory.include((sums) => mqtt.countMemory(sums));
  if (jetstream !== undefined && !clustered) void jetstream.ready.then(memory.beginLoad());
  const { administration: load } = deps;
  // A second loader would delete the streams that the first one is loading.
  let detached: Promise<(account: string) => StreamLoader> | undefined;
  // A standalone server rebuilds its streams after it starts, and admin commands would see a part of their messages.
  const administration = load && new AdminEndpoint(
    adminAccounts(deps, info, refusals),
    settings.clusterId,
    async () => {
      await jetstream?.ready;
      const { Administration } = await load();
      return new Administration({
        ...commands,
        diagnose: deps.diagnose,
        mqtt,
        resetSource: jetstream?.resetSource.bind(jetstream),
        servesMqtt: mqtt !== undefined,
        restoreEnded: deps.restoreEnded,
        loaders: async () =>
          jetstream?.loaderOf.bind(jetstream) ??
            await (detached ??= import("./jetstream/mod.ts").then(({ detachedLoaders }) => detachedLoaders(commands))),
      });
    },
    commands,
  );
  const leaderRole = new LeaderRole({
    ...common,
    jetstream,
    mqtt,
    administration,
    publisher,
    deliverer,
    router,
    expiry,
    partitions,
    buffers,
    clusterLimits,
  });
  const deadLetters = new DeadLetters({ ...common, publisher });
  const performing = { publisher, timers, deliverer, deadLetters, sessions, jetstream };
  outbound.connect(new EffectPerformer({ ...common, ...performing }));
  const { belongTo, damages } = core;
  const places = () => placesOf(deps, journal);
  const { nodeId } = journal;
  const health = new HealthMonitor({
    ...{ machine, recorder, store, refused: publisher.refused, clock, nodeId, places },
    deadLetters,
    hasSpaceFor: (bytes) => journal.hasSpaceFor?.(bytes) ?? true,
    memoryWarnings: () => memoryWarnings(budget, machine.state, clustered),
    leaves: deps.leaves,
    processWarnings: deps.processWarnings,
    settingDigests: deps.settingDigests,
  });
  const replicaDeps = { machine, recorder, reader, outbound, clock, belongTo, damages, limits, memory };
  const published = (channels: ReadonlySet<string>) => deliverer.channels(channels);
  const replica = new Replica({ ...replicaDeps, health, listener: leaderRole, published, recent: buffers?.recent });
  return {
    publisher,
    deliverer,
    leaderRole,
    replica,
    jetstream,
    mqtt,
    buffers,
    clusterLimits,
    reader,
    refusals,
    health,
    memory,
  };
}

/** Returns the directories of the store and the Raft log with their disk space, one per disk. */
function placesOf({ disk, store: { reserve } }: ServerDependencies, { logPath = "" }: Journal): Place[] {
  if (disk === undefined) return [];
  const places = [disk.directory, logPath].filter((path) => path !== "").flatMap((path): Place[] => {
    const space = disk.space(path);
    if (space === undefined) return [];
    const stored = reserve?.room?.();
    return [{ path, ...space, room: stored && space.device === reserve?.device ? stored : roomOn(space, 0) }];
  });
  return places.filter(({ free, size }, i) =>
    places.findIndex((each) => each.free === free && each.size === size) === i
  );
}
