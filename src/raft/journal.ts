/**
 * The journal of a cluster. Each batch of operations becomes one Raft entry, which every node applies once it is
 * committed. Delivery reports are replicated lazily.
 */
import type { Files } from "../ports/files.ts";
import {
  type ClusterJournal,
  type ClusterPage,
  type DecisionObserver,
  type DeliveryNews,
  type FetchResult,
  type FollowerReads,
  type MemberChange,
  NotCommitted,
  type Replica,
  type ReportedSubscription,
  type Role,
} from "../ports/journal.ts";
import { demandOf, packedBytes } from "../protocol/disk_budget.ts";
import { Text } from "../protocol/errors.ts";
import { encodeFacts, encodeOperations } from "../protocol/operations/operation_codec.ts";
import type { DeliveryFact, Operation } from "../protocol/operations/operations.ts";
import type { Outcome } from "../protocol/operations/outcomes.ts";
import type { RequestKey } from "../protocol/operations/request_keys.ts";
import type { Millis } from "../protocol/units.ts";
import { DEFAULT_LIMITS, type ProposalRefusal } from "./core/mod.ts";
import { RaftDirectory } from "./disk/mod.ts";
import { encodeReplies, PendingCommit, Proposals } from "./node/mod.ts";
import { MAX_ENTRY_BYTES } from "./wire/mod.ts";
import { Cluster } from "./cluster.ts";
import { DeliveryReports } from "./delivery_reports.ts";
import { HeldProposals } from "./held_proposals.ts";
import { type CheckedOptions, checkOptions, type RaftOptions } from "./raft_options.ts";
import type { RaftPorts } from "./ports.ts";
import { describe, type RaftJournalStatus } from "./status.ts";
import type { MemoryReport } from "../protocol/memory_budget.ts";

/**
 * Validates the options and opens the Raft directory, which determines the node id. Nothing uses the network before
 * `start`. Throws StartFailed or FileFailed.
 */
export function openRaftJournal(options: RaftOptions, ports: RaftPorts): RaftJournal {
  const checked = checkOptions({ ...options, machineBoot: options.machineBoot ?? machineBoot(ports.files) });
  for (const warning of checked.warnings) ports.log.warn(warning);
  return new RaftJournal(checked, ports, new RaftDirectory(ports.files, ports.random, checked));
}

/** Returns the Linux boot id, or an empty string on other systems. */
function machineBoot(files: Files): string {
  try {
    const file = files.open("/proc/sys/kernel/random/boot_id", { mode: "read" });
    const bytes = new Uint8Array(64);
    const length = file.readAt(bytes, 0);
    file.close();
    return new TextDecoder().decode(bytes.subarray(0, length)).trim();
  } catch {
    return "";
  }
}

export class RaftJournal implements ClusterJournal {
  readonly nodeId: string;
  /** This many batches are replicated concurrently before further ones grow larger instead. */
  readonly commitsAtOnce = 12;
  readonly logPath: string;
  readonly #proposals = new Proposals();
  readonly #reports: DeliveryReports;
  readonly #held: HeldProposals;
  readonly #cluster: Cluster;
  #stopping: Promise<void> | undefined;
  #stopped = false;

  constructor(options: CheckedOptions, ports: RaftPorts, directory: RaftDirectory) {
    this.nodeId = directory.member.nodeId;
    this.logPath = directory.logPath;
    this.#reports = new DeliveryReports(ports.clock, (facts) => this.#propose(facts));
    this.#held = new HeldProposals(ports.clock, 2 * options.electionTimeout);
    this.#cluster = new Cluster(options, ports, directory, this.#proposals, {
      follow: () => {
        this.#reports.drop();
        this.#held.refuse(refusal("not leader"));
      },
      turned: () => {
        if (!this.#held.isEmpty && this.mayServe) this.#held.releaseSoon();
      },
      failed: () => this.#stopped = true,
    });
  }

  /** Rejects with StartFailed after releasing the directory. */
  start(replica: Replica): Promise<void> {
    return this.#cluster.start(replica);
  }

  commit(operations: readonly Operation[]): Promise<readonly Outcome[]> {
    return this.#afterTransfer(() => this.#commit(operations));
  }

  #afterTransfer<T>(propose: () => Promise<T>): Promise<T> {
    return this.#held.isEmpty && !this.#cluster.isTransferring ? propose() : this.#held.hold(propose);
  }

  #commit(operations: readonly Operation[]): Promise<readonly Outcome[]> {
    // The other nodes receive the same requests and may execute them.
    if (this.#stopped) return Promise.reject(new NotCommitted("not-leader", Text.notLeader));
    const demand = demandOf(operations);
    const lack = demand && this.#cluster.space?.refusalOf(demand);
    if (lack !== undefined) {
      // A leader without the lease may be handing over, and leaves the request to its successor.
      return Promise.reject(
        this.mayServe ? new NotCommitted("store", lack.message, { cause: lack }) : refusal("not leader"),
      );
    }
    const batches = inBatches(operations);
    const payloads = batches.map(encodeOperations);
    const oversized = payloads.find(({ length }) => length > MAX_ENTRY_BYTES);
    if (oversized !== undefined) return Promise.reject(tooLarge(oversized.length));
    this.#reports.join();
    const result = this.#cluster.propose("operations", payloads);
    if (result.kind === "refused") return Promise.reject(refusal(result.reason));
    if (demand !== undefined) this.#cluster.space?.proposed(result.last, demand, operations);
    const pending = new PendingCommit(batches.length);
    batches.forEach((batch, i) => this.#proposals.add(result.first + i, result.term, batch, pending));
    this.#cluster.endBatch();
    return pending.promise;
  }

  hasSpaceFor(bytes: number): boolean {
    return this.#cluster.space?.refusalOf({ kind: "message", bytes }) === undefined;
  }

  memberMemory(): ReadonlyMap<string, MemoryReport> | undefined {
    return this.#cluster.space?.memberMemory;
  }

  commitReplies(keys: readonly RequestKey[]): Promise<void> {
    return this.#afterTransfer(() => this.#commitReplies(keys));
  }

  async #commitReplies(keys: readonly RequestKey[]): Promise<void> {
    const result = this.#cluster.propose("facts", [encodeReplies(keys)]);
    if (result.kind === "refused") {
      // A node with a full disk replays no request, so no record is needed if that holds for every possible successor.
      if (result.reason === "disk full" && this.#cluster.areAllDisksFull) return;
      throw refusal(result.reason);
    }
    const pending = new PendingCommit(1);
    this.#proposals.add(result.first, result.term, [], pending);
    await pending.promise;
  }

  observe(observer: DecisionObserver): void {
    this.#cluster.observer = observer;
  }

  report(subscription: ReportedSubscription, news: DeliveryNews): void {
    this.#reports.add(subscription, news);
  }

  restate(facts: readonly DeliveryFact[]): void {
    this.#reports.state(facts);
  }

  flushReports(): void {
    this.#reports.flush();
  }

  get mayServe(): boolean {
    return this.#cluster.leadership.mayServe;
  }

  get role(): Role {
    return this.#stopped ? "Shutdown" : this.#cluster.role;
  }

  confirm(): Promise<boolean> {
    return this.#cluster.confirm();
  }

  unresponsiveMembers(): Promise<readonly string[]> {
    return this.#cluster.unresponsiveMembers();
  }

  get followerReads(): FollowerReads {
    return this.#cluster.followerReads;
  }

  status(): RaftJournalStatus {
    return { ...this.#cluster.status(), role: this.role, nodeId: this.nodeId };
  }

  describe(): ClusterPage {
    return describe(this.status());
  }

  knownSince(nodeId: string): Millis | undefined {
    return this.#cluster.knownSince(nodeId);
  }

  get outdatedMembers(): readonly string[] {
    return this.#cluster.outdatedMembers;
  }

  get operationsVersion(): number {
    return this.#cluster.operationsVersion;
  }

  standsStill(since: Millis): void {
    this.#cluster.diskStalled(since);
  }

  get agreedTime(): ClusterJournal["agreedTime"] {
    return this.#cluster.agreedTime;
  }

  get timeReports(): ClusterJournal["timeReports"] {
    return this.#cluster.timeReports;
  }

  handOver(target?: string): Promise<void> {
    this.#reports.flush();
    return this.#cluster.leadership.handOver(target);
  }

  recall(...wanted: Parameters<ClusterJournal["recall"]>): Promise<FetchResult> {
    return this.#cluster.fetchFromPeers(...wanted);
  }

  changeMembers(what: MemberChange, nodeId: string, force: boolean): Promise<string | undefined> {
    return this.#cluster.changeMembers(what, nodeId, force);
  }

  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  async #stop(): Promise<void> {
    this.#reports.flush();
    await this.#cluster.leadership.handOver();
    this.#stopped = true;
    await this.#cluster.stop();
  }

  /** Returns false if the report should be retried. A node that no longer leads drops it, as if it had crashed. */
  #propose(facts: readonly DeliveryFact[]): boolean {
    if (this.#stopped || !this.#cluster.leadership.isHeld) return true;
    const result = this.#cluster.propose("facts", [encodeFacts(facts)]);
    if (result.kind === "accepted") this.#proposals.addReport(result.first, result.term);
    return result.kind === "accepted";
  }
}

function refusal(reason: ProposalRefusal): NotCommitted {
  if (reason === "not leader" || reason === "transferring") return new NotCommitted("not-leader", Text.notLeader);
  if (reason === "disk full") {
    return new NotCommitted("store", "no space left for the cluster log or the store, or the store's database is away");
  }
  return new NotCommitted("busy", "too many requests are waiting to be replicated");
}

function tooLarge(bytes: number): NotCommitted {
  const text = `the request needs a log entry of ${bytes} bytes, and a cluster replicates at most ${MAX_ENTRY_BYTES}`;
  return new NotCommitted("too-large", text);
}

/** Splits the operations so that each entry fits into one append. A single operation is never split. */
function inBatches(operations: readonly Operation[]): (readonly Operation[])[] {
  const batches: Operation[][] = [];
  let bytesLeft = 0;
  for (const operation of operations) {
    const size = operation.kind === "publish" ? packedBytes(operation) : 256;
    if (batches.length === 0 || size > bytesLeft) {
      batches.push([]);
      bytesLeft = DEFAULT_LIMITS.appendBytes;
    }
    batches[batches.length - 1]!.push(operation);
    bytesLeft -= size;
  }
  return batches;
}
