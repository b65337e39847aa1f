/**
 * Runs the import of a nats-server's `store_dir` as part of a start. A first start records that the import is pending, so that
 * it resumes after a crash; a later one imports only while its command line asks for that. The store records that the import
 * is done before any client is admitted, so it runs once.
 */
import type { Options } from "../config/mod.ts";
import type { ImportTarget, LocalSource, Progress } from "../interop/nats_import/mod.ts";
import { FileFailed } from "../ports/files.ts";
import { NotCommitted } from "../ports/journal.ts";
import type { MessageBus } from "../ports/message_bus.ts";
import { type RecoveredState, StoreFailed } from "../ports/store.ts";
import { StartFailed } from "../protocol/errors.ts";
import { type ImportStatus, importSubjects, readImportStatus } from "../protocol/import_status.ts";
import { Nuid } from "../protocol/nuid.ts";
import type { StreamingServer } from "../server/mod.ts";
import type { Report } from "./jetstream_host.ts";
import type { Lifecycle } from "./lifecycle.ts";
import {
  checkReadable,
  decideImport,
  describeStreams,
  DONE,
  type ImportDecision,
  importRoot,
  isNatsServerStore,
  PENDING,
} from "./nats_server_store.ts";
import type { Nats, System } from "./registry.ts";
import { allSupport, Feature } from "../protocol/features.ts";
import { accountOfChannel } from "../protocol/jetstream/account_channels.ts";
import { STREAM_CHANNEL_PREFIX } from "../protocol/jetstream/core.ts";
import { required } from "../protocol/assert.ts";

const IMPORTING: readonly ImportDecision[] = ["first start", "resumed", "asked"];
const SOURCE = "import";
const ASK = "To import them, start with -js_import on; -js_import off ends this warning";

export class ImportHost {
  readonly #options: Options;
  readonly #system: System;
  readonly #lifecycle: Lifecycle;
  readonly #report: Report;
  /** Set if there is a directory that this start may import. */
  readonly #root: string | undefined;
  readonly #finished = Promise.withResolvers<void>();
  #key: string | undefined;
  #decision: ImportDecision | undefined;
  #source: LocalSource | undefined;
  #isRunning = false;

  /** Must be created before the store is opened, which erases the key from the options. */
  constructor(options: Options, system: System, lifecycle: Lifecycle, report: Report) {
    this.#options = options;
    this.#system = system;
    this.#lifecycle = lifecycle;
    this.#report = report;
    this.#root = importRoot(options);
    this.#key = this.#root === undefined ? undefined : options.streaming.encryptionKey || undefined;
    if (this.#root === undefined || !isNatsServerStore(system.files, this.#root)) this.#finished.resolve();
  }

  /** Resolves when no import blocks clients. It never resolves if the import fails. */
  get finished(): Promise<void> {
    return this.#finished.promise;
  }

  /** What the store must record together with its first use, if anything. */
  get pendingRecord(): { readonly natsImport?: string } {
    return this.#source !== undefined && this.#decision === "first start" ? { natsImport: PENDING } : {};
  }

  /** Whether a start on a store with this record imports. */
  isDue(info: RecoveredState["info"]): boolean {
    return this.#root !== undefined && IMPORTING.includes(decideImport(this.#options.nats.jetstreamImport, info)) &&
      isNatsServerStore(this.#system.files, this.#root);
  }

  /** Verifies the old directory, before the store is changed. Rejects with StartFailed. */
  async prepare(nats: Nats, recovered: RecoveredState | undefined): Promise<void> {
    const root = this.#root;
    const key = this.#key;
    this.#key = undefined;
    const { account } = nats;
    if (root === undefined || account === undefined) return this.#finished.resolve();
    const decision = this.#decision = decideImport(this.#options.nats.jetstreamImport, recovered?.info);
    const imports = IMPORTING.includes(decision);
    await this.#failingStart(async () => {
      if (imports) checkReadable(this.#system.files, root);
      if (imports && isNatsServerStore(this.#system.files, root)) await this.#verify(root, key);
      else await this.#warn(root, recovered?.info?.natsImport ?? "");
      if (this.#source === undefined) return this.#finished.resolve();
      if (decision !== "first start") return;
      // On its first start the store has only the Go server's channels. A conflict must leave it as that server wrote it.
      const { checkPlan, planImport } = await import("../interop/nats_import/mod.ts");
      const channels = [...recovered?.channels.keys() ?? []];
      const existing = { account, channels, streams: [], storageLimit: this.#storageLimit };
      checkPlan(planImport([this.#source.inventory()], existing, this.#options.streaming.cluster.clustered));
    });
  }

  /** Imports, if there is anything to import. Rejects with StartFailed. */
  async run(server: StreamingServer, nats: Nats, bus: MessageBus): Promise<void> {
    const { clustered } = this.#options.streaming.cluster;
    const source = this.#source;
    if (clustered && this.#options.nats.jetstream && nats.account !== undefined) this.#listen(server, nats, bus);
    await this.#failingStart(async () => {
      if (source === undefined) {
        // Clients are about to use the store, so a later start must not resume unasked.
        if (server.info.natsImport === PENDING && this.#decision === "off") await server.recordImport("");
        return;
      }
      source.node = server.journal.nodeId;
      const outcome = clustered
        ? await this.#runInCluster(server, nats, bus, source)
        : await this.#runAlone(server, nats);
      if (outcome === "stopped") return;
      await server.recordImport(outcome === "done" ? DONE + source.fingerprint : "");
      this.#source = undefined;
      this.#lifecycle.importing = undefined;
      if (outcome === "done") {
        this.#system.log.notice(`JetStream import: finished. ${this.#root} is unchanged, and is no longer needed`);
      } else this.#warnOfStreams(this.#root!, `The cluster's leader takes no part in an import. ${ASK}`);
      this.#finished.resolve();
    });
  }

  get #storageLimit(): number {
    return this.#options.nats.jetstreamLimits?.file ?? -1;
  }

  async #verify(root: string, key: string | undefined): Promise<void> {
    const { files, clock, log } = this.#system;
    const { nats: { jetstreamImport: mode, jetstreamImportSkip: skip }, streaming } = this.#options;
    this.#lifecycle.importing = "verifying the directory";
    log.notice(`JetStream import: verifying ${root}, which a nats-server wrote. Clients wait until the import is done`);
    const { LocalSource } = await import("../interop/nats_import/mod.ts");
    const { jetstreamPreviousKey: previousKey } = this.#options.nats;
    this.#source = await LocalSource.open({ root, key, previousKey, skip, isPartial: mode === "partial" }, {
      ...{ files, clock, progress: await this.#progress() },
      destination: streaming.store === "FILE" ? streaming.dir : "",
      checkRunning: () => {
        if (this.#lifecycle.isStopping) throw new StartFailed("the server was stopped during the import");
      },
    });
  }

  async #warn(root: string, record: string): Promise<void> {
    const { files } = this.#system;
    if (this.#decision === "served before") return this.#warnOfStreams(root, ASK);
    if (this.#decision !== "done" || this.#options.nats.jetstreamImport === "off") return;
    if (describeStreams(files, root) === undefined) return;
    const { fingerprintOf } = await import("../interop/nats_import/mod.ts");
    try {
      if (record === DONE + fingerprintOf(files, root)) return;
    } catch (error) {
      // The directory is no longer needed, so it must not fail a start.
      if (error instanceof FileFailed) return;
      throw error;
    }
    this.#report(SOURCE, "warning", [
      `${root} has changed since it was imported, and the import runs only once. Copy the newer streams with ` +
      '"nats stream backup" and "restore", or move the directory away',
    ]);
  }

  #warnOfStreams(root: string, remedy: string): void {
    const found = describeStreams(this.#system.files, root);
    if (found !== undefined) this.#report(SOURCE, "warning", [`${found}. Clients do not see these streams. ${remedy}`]);
  }

  async #runAlone(server: StreamingServer, nats: Nats): Promise<"done" | "stopped"> {
    const { checkPlan, runImport } = await import("../interop/nats_import/mod.ts");
    const source = this.#source!;
    await server.jetstream?.ready;
    if (this.#lifecycle.isStopping) return "stopped";
    await runImport([source], await this.#runDependencies(server, nats));
    checkPlan({ problems: source.hasChanged ? [`${this.#root} has changed meanwhile. Stop nats-server`] : [] });
    return "done";
  }

  async #runInCluster(server: StreamingServer, nats: Nats, bus: MessageBus, source: LocalSource | undefined) {
    this.#isRunning = true;
    try {
      const { ClusterImport } = await import("../interop/nats_import/mod.ts");
      const { journal } = server;
      const nuid = new Nuid(this.#system.random);
      return await new ClusterImport({
        ...await this.#runDependencies(server, nats),
        ...{ bus, source, clock: this.#system.clock, clusterId: server.info.clusterId, node: journal.nodeId },
        isAsked: ["on", "partial"].includes(this.#options.nats.jetstreamImport),
        leader: () => server.leader,
        canLoad: () => allSupport(journal, Feature.loads),
        isStopping: () => this.#lifecycle.isStopping,
        newId: () => nuid.next(),
        report: (text) => {
          if (source !== undefined) this.#lifecycle.importing = text;
          this.#system.log.notice(`JetStream import: ${text}`);
        },
      }).run();
    } finally {
      this.#isRunning = false;
    }
  }

  /** Every node replies to a node that waits for an import: that it is done, or, as the leader, by running it. */
  #listen(server: StreamingServer, nats: Nats, bus: MessageBus): void {
    const { all } = importSubjects(server.info.clusterId);
    const done = JSON.stringify({ node: server.journal.nodeId, phase: "done" });
    const encoder = new TextEncoder();
    bus.subscribe(all, ({ buffer, payloadStart, payloadEnd }) => {
      const status = readImportStatus(buffer.subarray(payloadStart, payloadEnd));
      if (status?.hasDirectory !== true || status.phase === "failed" || this.#lifecycle.isStopping) return;
      if (server.info.natsImport?.startsWith(DONE)) bus.publish(encoder.encode(all), encoder.encode(done));
      else if (this.#shouldLead(server, status)) void this.#leadForOthers(server, nats, bus);
    });
  }

  /** A cluster that has streams is in use, and a new node's old directory is not a reason to import. */
  #shouldLead(server: StreamingServer, { isAsked }: ImportStatus): boolean {
    if (this.#isRunning || this.#source !== undefined || this.#options.nats.jetstreamImport === "off") return false;
    return server.leader === "here" && (isAsked || server.machine.state.streams.size === 0);
  }

  /** This node has admitted clients already, so a failure does not stop it. */
  async #leadForOthers(server: StreamingServer, nats: Nats, bus: MessageBus): Promise<void> {
    try {
      await this.#failingStart(async () => {
        if (await this.#runInCluster(server, nats, bus, undefined) === "done") await server.recordImport(DONE);
      });
    } catch (error) {
      if (!(error instanceof StartFailed)) throw error;
      this.#report(SOURCE, "error", [error.message]);
    }
  }

  async #runDependencies(server: StreamingServer, nats: Nats) {
    const target = importTarget(server, nats.account ?? "", this.#storageLimit);
    return { target, progress: await this.#progress(), log: this.#system.log };
  }

  async #progress(): Promise<Progress> {
    const { Progress } = await import("../interop/nats_import/mod.ts");
    return new Progress(this.#system.clock, (text) => {
      if (this.#lifecycle.importing !== undefined) this.#lifecycle.importing = text;
      this.#system.log.notice(`JetStream import: ${text}`);
    });
  }

  /** Turns the operating errors of `step` into StartFailed. */
  async #failingStart(step: () => Promise<void>): Promise<void> {
    try {
      await step();
    } catch (cause) {
      const isOperating = cause instanceof FileFailed || cause instanceof StoreFailed || cause instanceof NotCommitted;
      if (isOperating && this.#lifecycle.isStopping) return;
      const { ImportStopped } = await import("../interop/nats_import/mod.ts");
      const stopped = isOperating ? new ImportStopped([`${cause.message}. The next start resumes it`]) : cause;
      throw stopped instanceof ImportStopped ? new StartFailed(stopped.message, 1, { cause }) : cause;
    }
  }
}

/** `account` is the name of the streaming account. */
function importTarget(server: StreamingServer, account: string, storageLimit: number): ImportTarget {
  const { machine, recorder } = server;
  // The embedded NATS server, which an import needs, always has the service.
  const jetstream = required(server.jetstream, "JetStream");
  return {
    async existing() {
      const streams = [...machine.state.streams.values()].map(({ name: channel, stream, last }) => ({
        ...{ account: accountOfChannel(channel) || account, name: stream.config.name },
        ...{ created: stream.created, last },
      }));
      for (const owner of new Set(streams.map(({ account }) => account))) {
        await jetstream.loaderOf(owner).deleteAbandoned();
      }
      // A crash at the beginning of a load can leave an unused channel, which the loader replaces.
      const channels = [...machine.state.channels.values()].filter(({ name, stream, subscriptions }) =>
        stream === undefined && !name.startsWith(STREAM_CHANNEL_PREFIX) &&
        (subscriptions.size > 0 || (recorder.channels.get(name)?.messages.count ?? 0) > 0)
      );
      return { account, channels: channels.map(({ name }) => name), streams, storageLimit };
    },
    serves: (name) => jetstream.isEnabled(name),
    refusalOf: (name, config) => jetstream.loaderOf(name).refusalOf(config)?.description,
    load: async (name, stream) => (await jetstream.loaderOf(name).load(stream))?.description,
  };
}
