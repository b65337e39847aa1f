/**
 * Coordinates the import of a cluster. Every node with an old directory announces itself twice a second. The leader waits for
 * as many as the old cluster had servers, reads their directories, loads the streams through the journal, and announces the
 * outcome. A new leader begins again and finds the streams that are whole.
 *
 * - A node that takes part admits no client until it has durably recorded that the import is done.
 * - A node with that record replies to every announcement, so a node that has lost its store never imports a second time.
 */
import { type Clock, sleep } from "../../ports/clock.ts";
import { NotCommitted } from "../../ports/journal.ts";
import type { Inbound, MessageBus } from "../../ports/message_bus.ts";
import { type ImportStatus, importSubjects, readImportStatus } from "../../protocol/import_status.ts";
import type { Millis } from "../../protocol/units.ts";
import { ImportStopped, type RunDependencies, runImport } from "./import_run.ts";
import type { LocalSource } from "./inventory.ts";
import { RemoteSource, SourceLost, SourceServer } from "./remote_source.ts";

/** `ignored`: the cluster has a leader that does not import. `stopped`: this server is shutting down. */
export type ImportOutcome = "done" | "ignored" | "stopped";

export interface ClusterImportDependencies extends RunDependencies {
  readonly bus: MessageBus;
  readonly clock: Clock;
  readonly clusterId: string;
  readonly node: string;
  /** Absent on a leader that has no directory of its own to import. */
  readonly source: LocalSource | undefined;
  /** Whether the operator has asked for the import, as opposed to its being this node's first start. */
  readonly isAsked: boolean;
  readonly leader: () => "here" | "elsewhere" | "unknown";
  /** Whether every member is known to be of a release that can apply loads. */
  readonly canLoad: () => boolean;
  readonly isStopping: () => boolean;
  readonly newId: () => string;
  /** Receives what the import is waiting for, whenever that changes. */
  readonly report: (text: string) => void;
}

const INTERVAL: Millis = 500;
/** A node that has been silent for this long does not count. */
const NODE_TIMEOUT: Millis = 3_000;
/** A leader that imports announces itself at once. */
const LEADER_TIMEOUT: Millis = 15_000;
/** How long a partial import waits for absent servers. */
const PARTIAL_TIMEOUT: Millis = 30_000;
/** A failure is announced this often before the leader exits. */
const FAILURE_REPEATS = 3;
const TEXT_MAX = 16 * 1024;
const encoder = new TextEncoder();

export class ClusterImport {
  readonly #deps: ClusterImportDependencies;
  readonly #subjects: ReturnType<typeof importSubjects>;
  /** The other nodes with a directory. */
  readonly #peers = new Map<string, { readonly status: ImportStatus; readonly at: Millis }>();
  #result: "done" | Error | undefined;
  #attempt: Promise<void> | undefined;
  /** When a leader last took part, or when there last was none. */
  #leaderSeen: Millis;
  /** When this node last did not lead. */
  #followed: Millis;
  #text = "";

  constructor(deps: ClusterImportDependencies) {
    this.#deps = deps;
    this.#subjects = importSubjects(deps.clusterId);
    this.#leaderSeen = this.#followed = deps.clock.now();
  }

  /** Rejects with ImportStopped. The caller announces `done` after it has recorded that. */
  async run(): Promise<ImportOutcome> {
    const { bus, clock, node, source, isStopping } = this.#deps;
    const subscriptions = [bus.subscribe(this.#subjects.all, (message) => this.#receive(message))];
    if (source !== undefined) {
      const server = new SourceServer(source);
      subscriptions.push(bus.subscribe(this.#subjects.of(node), (message) => {
        const { buffer, replyStart, replyEnd, payloadStart, payloadEnd } = message;
        const to = buffer.slice(replyStart, replyEnd);
        if (to.length > 0) bus.publish(to, server.reply(buffer.subarray(payloadStart, payloadEnd), bus.maxPayload));
      }));
    }
    try {
      for (; !isStopping(); await sleep(clock, INTERVAL)) {
        if (this.#result === "done") return "done";
        if (this.#result !== undefined) throw this.#result;
        if (!this.#step()) return "ignored";
      }
      return "stopped";
    } finally {
      for (const subscription of subscriptions) subscription.unsubscribe();
    }
  }

  /** Returns `false` if there is no import to wait for. */
  #step(): boolean {
    const { clock, source, leader: leaderOf } = this.#deps;
    const now = clock.now();
    const leader = leaderOf();
    for (const [node, { at }] of this.#peers) if (now - at > NODE_TIMEOUT) this.#peers.delete(node);
    if (leader !== "elsewhere") this.#leaderSeen = now;
    if (leader !== "here") this.#followed = now;
    if (leader === "here" && this.#attempt === undefined) this.#lead(now);
    this.#announce(leader === "here" ? "leading" : "waiting", this.#text);
    if (source !== undefined) return now - this.#leaderSeen < LEADER_TIMEOUT;
    const hasWork = this.#peers.size > 0 || now - this.#followed < NODE_TIMEOUT;
    return this.#attempt !== undefined || (leader === "here" && hasWork);
  }

  #lead(now: Millis): void {
    const { bus, source, newId } = this.#deps;
    const statuses = [this.#status("leading", ""), ...this.#peers.values().map(({ status }) => status)]
      .filter(({ hasDirectory }) => hasDirectory);
    const expected = Math.max(0, ...statuses.map(({ servers }) => servers));
    const present = statuses.filter(({ servers }) => servers > 0).map(({ node }) => node).sort();
    const isPartial = statuses.some(({ isPartial }) => isPartial);
    // Nothing tells how many standalone servers' directories there are, so their nodes get time to announce themselves.
    const timeout = expected === 0 ? NODE_TIMEOUT : isPartial ? PARTIAL_TIMEOUT : Infinity;
    if (statuses.length === 0) return;
    if ((expected === 0 || present.length < expected) && now - this.#followed < timeout) {
      if (expected === 0) return;
      return this.#say(
        `waiting for all ${expected} servers of the old cluster, of which ${present.join(", ")} are here. Start the ` +
          "others on their directories; if one is lost, restart a node with -js_import partial",
      );
    }
    if (!this.#deps.canLoad()) return this.#say("waiting until every member of the cluster runs this release");
    const remote = [...this.#peers.keys()].map((node) => new RemoteSource(bus, this.#subjects.of(node), newId));
    this.#say(`node ${this.#deps.node} is loading the streams; its log shows the progress`);
    this.#attempt = runImport([...source === undefined ? [] : [source], ...remote], this.#deps)
      .then(() => void (this.#result = "done"), (error) => this.#fail(error))
      .finally(() => this.#attempt = undefined);
  }

  async #fail(error: unknown): Promise<void> {
    const { clock, log, isStopping } = this.#deps;
    if (isStopping()) return;
    if (error instanceof NotCommitted || error instanceof SourceLost) {
      const reason = error instanceof SourceLost ? `a node cannot be read: ${error.message}` : error.message;
      log.warn(`JetStream import: interrupted, and will be resumed: ${reason}`);
      return await sleep(clock, NODE_TIMEOUT);
    }
    for (let i = 0; error instanceof ImportStopped && i < FAILURE_REPEATS; i++) {
      this.#announce("failed", error.message);
      await sleep(clock, INTERVAL);
    }
    this.#result = error instanceof Error ? error : new Error(String(error));
  }

  #receive({ buffer, payloadStart, payloadEnd }: Inbound): void {
    const { clock, node } = this.#deps;
    const status = readImportStatus(buffer.subarray(payloadStart, payloadEnd));
    if (status === undefined || status.node === node) return;
    if (status.phase === "done") return void (this.#result ??= "done");
    if (status.phase === "failed") {
      const error = new ImportStopped([]);
      error.message = `node ${status.node} reports that ${status.text}`;
      return void (this.#result ??= error);
    }
    if (status.hasDirectory) this.#peers.set(status.node, { status, at: clock.now() });
    if (status.phase !== "leading") return;
    this.#leaderSeen = clock.now();
    if (status.text !== "") this.#say(status.text);
  }

  #say(text: string): void {
    if (text !== this.#text) this.#deps.report(this.#text = text);
  }

  #announce(phase: ImportStatus["phase"], text: string): void {
    const { bus } = this.#deps;
    // A character takes up to six bytes in JSON.
    const status = this.#status(phase, text.slice(0, Math.min(TEXT_MAX, Math.floor(bus.maxPayload / 8))));
    bus.publish(encoder.encode(this.#subjects.all), encoder.encode(JSON.stringify(status)));
  }

  #status(phase: ImportStatus["phase"], text: string): ImportStatus {
    const { node, source, isAsked } = this.#deps;
    const directory = { hasDirectory: source !== undefined, servers: source?.servers ?? 0 };
    return { node, phase, text, isAsked, isPartial: source?.isPartial ?? false, ...directory };
  }
}
