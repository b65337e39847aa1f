/** The admin commands of a server that has recovered its store. */
import type { Inbound } from "../../ports/message_bus.ts";
import { type AdminCaller, AdminDispatcher, type DispatchDependencies } from "./dispatcher.ts";
import { BackupSnapshots } from "./backup_snapshots.ts";
import { backupCommands } from "./backups.ts";
import { channelCommands } from "./channels.ts";
import { clientCommands } from "./clients.ts";
import { clusterCommands } from "./cluster.ts";
import type { AdminDependencies } from "./dependencies.ts";
import { doctorCommands, type DoctorDependencies } from "./doctor.ts";
import type { AdminHandler, AdminHandlers, Result } from "./handlers.ts";
import { deadLetterCommands } from "./letters.ts";
import { moveCommands } from "./moves.ts";
import { mqttCommands, type MqttDependencies } from "./mqtt.ts";
import { restoreCommands } from "./restorations.ts";
import { type RestoreDependencies, StreamRestores } from "./stream_restores.ts";
import { sourceCommands, type SourceDependencies } from "./sources.ts";
import { subscriptionCommands } from "./subscriptions.ts";
import { UnfinishedChannels } from "./unfinished_channels.ts";
import type { AdminRequest } from "./admin_request.ts";
import { allSupport, Feature } from "../../protocol/features.ts";

export interface AdministrationDependencies
  extends
    AdminDependencies,
    DoctorDependencies,
    MqttDependencies,
    RestoreDependencies,
    SourceDependencies,
    Pick<DispatchDependencies, "log" | "serverId" | "clustered" | "maxPayload"> {
  readonly clock: AdminDependencies["clock"];
}

const READ_ONLY = /^(backup|cluster)\.|\.(ls|info)$|^channel\.messages$|^retained\.message$/;

export class Administration {
  readonly #deps: AdministrationDependencies;
  readonly #dispatcher: AdminDispatcher;
  readonly #snapshots: BackupSnapshots;
  readonly #restores: StreamRestores;
  readonly #unfinished: UnfinishedChannels;

  constructor(deps: AdministrationDependencies) {
    this.#deps = deps;
    this.#snapshots = new BackupSnapshots(deps);
    this.#restores = new StreamRestores(deps);
    const unfinished = this.#unfinished = new UnfinishedChannels(deps);
    const restoring = restoreCommands(deps);
    const commands: AdminHandlers = {
      ...channelCommands(deps),
      ...deadLetterCommands(deps),
      ...subscriptionCommands(deps),
      ...clientCommands(deps),
      ...clusterCommands(deps),
      ...doctorCommands(deps),
      ...mqttCommands(deps),
      ...sourceCommands(deps),
      ...backupCommands(deps, this.#snapshots),
      "restore.job": (request) => this.#job(request),
      "restore.stream": unfinished.tracking((request) => this.#restores.take(request)),
      "restore.channel": unfinished.creating(restoring["restore.channel"]),
      "restore.messages": unfinished.tracking(restoring["restore.messages"]),
      "restore.durable": unfinished.tracking(restoring["restore.durable"]),
      ...moveCommands(deps),
    };
    const handlers = new Map(Object.entries(commands).map(([name, handler]) => [name, this.#durable(name, handler)]));
    this.#dispatcher = new AdminDispatcher(deps, (command) => handlers.get(command));
  }

  /** Called when this server begins to lead and finds the channels of an unfinished restore. */
  adoptRestores(): void {
    this.#unfinished.adoptAll();
  }

  /** Ends the backups and restores in progress. Called when this server stops leading. */
  endSessions(): void {
    this.#snapshots.releaseAll();
    this.#restores.abortAll();
    this.#unfinished.forgetAll();
  }

  async #job(request: AdminRequest): Promise<Result> {
    if (request.flag("end")) await this.#unfinished.finish(request.text("job"));
    const what = { loads: allSupport(this.#deps.journal, Feature.exactLoads), ages: this.#deps.clock.mayRecord };
    return { kind: "list", name: "unfinished", items: this.#unfinished.names.map((name) => ({ name })), what };
  }

  /** See {@link AdminDispatcher.handle}. */
  handle(command: string, message: Inbound, caller: AdminCaller): Promise<void> {
    return this.#dispatcher.handle(command, message, caller);
  }

  /** A repeated command finds its change applied and commits nothing, but its reply too is true only once that is durable. */
  #durable(command: string, handler: AdminHandler): AdminHandler {
    if (this.#deps.clustered || READ_ONLY.test(command)) return handler;
    return async (request) => {
      const result = await handler(request);
      const channel = request.has("channel") ? request.text("channel") : "";
      if (result.kind !== "refused") await this.#deps.recorder.policy.whenResumed(channel);
      return result;
    };
  }
}
