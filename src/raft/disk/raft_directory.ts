/**
 * A node's Raft directory, `<log_path>/<cluster id>/`: member record, vote, log, snapshots and lock. Opening it decides
 * whether the node resumes, starts empty, or must rejoin ({@link RaftDirectory.stateLoss}).
 */
import { type DiskSpace, FileFailed, type FileLock, type Files } from "../../ports/files.ts";
import type { Lack } from "../../ports/journal.ts";
import type { Predecessor } from "../../ports/predecessor.ts";
import type { Random } from "../../ports/random.ts";
import { assert } from "../../protocol/assert.ts";
import { StartFailed } from "../../protocol/errors.ts";
import { Nuid } from "../../protocol/nuid.ts";
import type { LogSummary } from "../core/mod.ts";
import { logPathOf, openPredecessor, refuseOther, takeLock } from "./directory_access.ts";
import { type HardStateFile, makeDurableDirectory, Reserve, type Wal } from "../log/mod.ts";
import { type MemberRecord, newMember, readMember, writeMember } from "../members/mod.ts";
import { type DiskBudget, diskBudget } from "../../protocol/disk_budget.ts";
import type { CheckedOptions } from "../raft_options.ts";
import { chooseSnapshot, type Snapshot, type Snapshots } from "../snapshots/mod.ts";
import { summarize } from "./log_summary.ts";
import { CorruptState, holdsLog, type NodeFiles, openNodeFiles, recordedIdentity } from "./node_files.ts";
import { copyMemberFile, emptyQuarantine, quarantinePath, quarantineState, STATE_FILES } from "./quarantine.ts";
import { StartReport } from "./start_report.ts";

/** Why this node cannot resume from its disk. */
export interface StateLoss {
  readonly text: string;
  /** What the operator can do if no other node can help. */
  readonly remedy: string;
  /** The cluster identity of the node's state or store; empty if unknown. */
  readonly identity: string;
}

export class RaftDirectory {
  /** The parent of {@link path}, as configured. */
  readonly logPath: string;
  readonly path: string;
  /** Whether the directory already held a node. */
  readonly recovered: boolean;
  readonly report = new StartReport();
  readonly reserve: Reserve;
  readonly budget: DiskBudget;
  readonly #files: Files;
  readonly #options: CheckedOptions;
  readonly #lock: FileLock;
  #member: MemberRecord;
  #opened: NodeFiles | undefined;
  #snapshot: Snapshot | undefined;
  #stateLoss: StateLoss | undefined;
  #predecessor: Predecessor | undefined;

  /** Opens or creates the directory. Throws StartFailed or FileFailed after releasing everything. */
  constructor(files: Files, random: Random, options: CheckedOptions) {
    this.#files = files;
    this.#options = options;
    const fresh = new Nuid(random);
    const drawn = options.nodeId !== "" ? options.nodeId : fresh.next();
    const logPath = logPathOf(files, options, drawn);
    this.logPath = logPath;
    this.path = `${logPath}/${options.clusterId}`;
    const known = this.#findMember(logPath);
    this.recovered = known !== undefined;
    if (known !== undefined) refuseOther(known, options, this.path);
    this.#predecessor = openPredecessor(options, this.path, drawn, known);
    try {
      makeDurableDirectory(files, this.path);
      this.#lock = takeLock(files, this.path);
    } catch (error) {
      this.#predecessor?.close();
      throw error;
    }
    this.budget = diskBudget(this.space()?.size || undefined);
    this.#options = { ...options, segmentBytes: Math.min(options.segmentBytes, this.budget.logSegment) };
    const reserveBytes = Math.min(options.reserveBytes, this.budget.voteReserve);
    this.reserve = new Reserve(files, random, `${this.path}/reserve`, reserveBytes);
    const inheritance = this.#predecessor === undefined ? undefined : "open";
    this.#member = known ?? { ...newMember(options.clusterId, drawn, fresh.next()), inheritance };
    try {
      if (known?.inheritance === "ended") this.endInheritance();
      if (this.#stateLoss === undefined) this.#openState(known);
    } catch (error) {
      this.#opened?.wal.close();
      this.#opened?.vote.close();
      this.#predecessor?.close();
      this.#lock.release();
      throw error;
    }
  }

  space(): DiskSpace | undefined {
    return this.#files.space?.(this.path);
  }

  get member(): MemberRecord {
    return this.#member;
  }

  /** Set while this node's state is unusable, until {@link renew} is called. */
  get stateLoss(): StateLoss | undefined {
    return this.#stateLoss;
  }

  /** The Go server's files, until {@link endInheritance} is called. */
  get predecessor(): Predecessor | undefined {
    return this.#predecessor;
  }

  get wal(): Wal {
    return this.#state.wal;
  }

  get snapshots(): Snapshots {
    return this.#state.snapshots;
  }

  get vote(): HardStateFile {
    return this.#state.vote;
  }

  /** The snapshot to start from: the newest valid one, unless {@link chooseSnapshot} chose an older one. */
  get snapshot(): Snapshot | undefined {
    return this.#snapshot;
  }

  /** Frees the states of the snapshots that were read at the start. Their marks stay available. */
  releaseSnapshotStates(): void {
    if (this.#opened !== undefined) this.#opened = { ...this.#opened, found: [] };
    this.#snapshot &&= { mark: this.#snapshot.mark, state: new Uint8Array(0) };
  }

  /** Changes the member record durably. An unchanged record is not rewritten. */
  updateMember(changes: Partial<MemberRecord>): void {
    const next = { ...this.#member, ...changes };
    const path = `${this.path}/member`;
    if (JSON.stringify(next) === JSON.stringify(this.#member) && this.#files.exists(path)) return;
    this.reserve.essential(() => writeMember(this.#files, path, next));
    this.#member = next;
    if (changes.identity !== undefined) this.#opened?.wal.setIdentity(identityBytes(changes.identity));
  }

  /** Persists the founders and the initial term of a node without state. */
  beginCluster({ founders, term }: { readonly founders: readonly string[]; readonly term: number }): void {
    if (term > this.vote.state.term) this.vote.save({ term, vote: "" });
    this.updateMember({ founders });
  }

  /** Falls back to an older snapshot if the store lacks messages of the newest. `isSoleVoter` is true for a single node. */
  chooseSnapshot(lacking: (state: Uint8Array) => readonly Lack[], isSoleVoter: boolean): void {
    const { found, wal } = this.#state;
    if (found[0] === undefined || !continues(wal, found[0].mark)) return;
    const choice = chooseSnapshot(found, wal.baseIndex, isSoleVoter, lacking);
    if (choice === undefined) return;
    this.#snapshot = choice.snapshot;
    if (choice.isLost) this.report.lost(choice.disagreed);
    else this.report.disagreed(choice.disagreed);
    this.report.done(choice.done);
  }

  /** Aligns the log with the snapshot and summarises it. Throws StartFailed if the log is unusable. */
  summary(): LogSummary {
    const { wal, snapshot } = this;
    if (snapshot !== undefined && !continues(wal, snapshot.mark)) wal.restart(snapshot.mark.index, snapshot.mark.term);
    return summarize(wal, snapshot);
  }

  /**
   * Replaces the log with a snapshot of `state`, the result of applying all of it, in a cluster of this node alone.
   * {@link MemberRecord.forcing} reveals an interruption.
   */
  async replacePast(identity: string, state: Uint8Array): Promise<void> {
    const { wal, vote, snapshots } = this.#state;
    const { nodeId: id, incarnation } = this.#member;
    const index = wal.lastIndex;
    const term = wal.lastTerm;
    const membership = { index, membership: { members: [{ id, incarnation, voter: true }] } };
    await snapshots.write({ mark: { index, term, membership, identity }, state }, () => undefined);
    wal.setIdentity(identityBytes(identity));
    wal.restart(index, term);
    vote.save({ term: Math.max(vote.state.term, term) + 1, vote: "" });
    this.updateMember({ forcing: false, deleting: undefined });
  }

  /**
   * Quarantines the old state and starts a new incarnation, which the cluster has accepted as a learner. After a crash,
   * the next start either finds the old state or resumes this step.
   */
  renew(incarnation: string, identity: string): void {
    this.#opened?.wal.close();
    this.#opened?.vote.close();
    this.#opened = undefined;
    const files = this.#files;
    const hadState = this.recovered || holdsLog(files, this.path) || files.exists(`${this.path}/vote`);
    if (hadState) {
      emptyQuarantine(files, this.path);
      copyMemberFile(files, this.path);
    }
    const { clusterId, nodeId, renewal } = this.#member;
    const isStoreUnverified = this.#options.store.recovered && renewal === undefined;
    const record = { ...newMember(clusterId, nodeId, incarnation), former: this.#formerWith(identity) };
    this.updateMember({
      ...{ ...record, machineBoot: this.#machineBoot, stopped: false, identity, isStoreUnverified, settingAside: true },
      renewal: renewal === undefined ? undefined : "begun",
    });
    if (hadState) this.report.done(`the former state was moved to ${quarantinePath(this.path)}`);
    this.report.done(`this node starts empty as incarnation ${incarnation}, without a vote until it has caught up`);
    if (isStoreUnverified) {
      this.report.done("messages in the store are kept where they agree with those of other nodes");
    }
    this.#finishRenewal();
    this.#stateLoss = undefined;
    this.#openEmpty();
  }

  /** Archives the Go server's files once this node has the cluster's state. Returns their new location. */
  endInheritance(): string {
    this.updateMember({ inheritance: "ended" });
    this.#predecessor?.close();
    this.#predecessor = undefined;
    const place = this.#options.predecessors!.setAside(this.path);
    this.updateMember({ inheritance: "settled" });
    return place;
  }

  /** Records a clean shutdown. */
  markStopped(): void {
    if (this.#stateLoss === undefined) this.updateMember({ stopped: true });
  }

  /** Releases everything; idempotent. */
  close(): void {
    this.#opened?.wal.close();
    this.#opened?.vote.close();
    this.#predecessor?.close();
    this.#lock.release();
  }

  /** Returns all identities that this node's cluster had before `identity`. */
  #formerWith(identity: string): readonly string[] {
    const { former } = this.#member;
    const last = this.#stateLoss?.identity ?? this.#member.identity;
    return last === "" || last === identity || former.includes(last) ? former : [...former, last];
  }

  /** Gives the cluster a new identity. The node cannot start until {@link replacePast} has completed. */
  beginForcing(identity: string, deleting?: readonly string[]): void {
    const former = this.#formerWith(identity);
    this.updateMember({ identity, former, forcing: true, deleting, founders: [], removedAt: 0 });
  }

  get #machineBoot(): string {
    return this.#options.sync ? "" : this.#options.machineBoot;
  }

  get #state(): NodeFiles {
    assert(this.#opened !== undefined, "the directory of a node that lost its state is not used");
    return this.#opened;
  }

  /**
   * Returns the member record, or `undefined` if there is no usable one. Throws StartFailed if rejoining cannot help.
   */
  #findMember(logPath: string): MemberRecord | undefined {
    const { store } = this.#options;
    const files = this.#files;
    const recordLoss = (text: string, remedy: string): undefined => {
      if (this.#options.nodeId === "") throw new StartFailed(`${text}. ${remedy}`);
      const identity = store.identity || recordedIdentity(files, this.path, this.#options);
      this.#stateLoss = { text, remedy, identity };
      return undefined;
    };
    try {
      const known = readMember(files, `${this.path}/member`);
      if (known !== undefined) return known;
    } catch (error) {
      if (!(error instanceof FileFailed) || error.code !== "other") throw error;
      return recordLoss(error.message, CORRUPTION_REMEDY);
    }
    if (this.#options.predecessors?.isIn(this.path) === true) return undefined;
    const left = STATE_FILES.filter((name) => files.exists(`${this.path}/${name}`));
    if (left.length > 0) {
      return recordLoss(`${this.path} holds ${left.join(", ")}, but the file member is missing`, CORRUPTION_REMEDY);
    }
    if (!store.recovered) return undefined;
    const text = `streaming state was recovered but cluster log path ${JSON.stringify(logPath)} is empty`;
    const place = this.#options.logPath === "" ? ` ${formerPlace(this.#options)}` : "";
    const remedy = `Give the log path that this node had.${place} ${LOST_REMEDY}`;
    if (store.identity === "") throw new StartFailed(`${text}. ${remedy}`);
    return recordLoss(text, remedy);
  }

  #openState(known: MemberRecord | undefined): void {
    const isLogDistrusted = this.#member.isLogDistrusted || lostPower(this.#member, this.#options);
    if (known?.settingAside === true) {
      this.#finishRenewal();
      this.report.done("the state of the former incarnation was set aside; that had been interrupted");
    }
    const lostSynced = this.#member.isLogDistrusted ? this.#member.lostSynced : undefined;
    this.updateMember({ machineBoot: this.#machineBoot, stopped: false, isLogDistrusted, lostSynced });
    const expectsLog = this.#member.identity !== "" && !isLogDistrusted && known?.settingAside !== true;
    const hasLostLog = expectsLog && !holdsLog(this.#files, this.path);
    if (known?.renewal === "due") {
      this.#stateLoss = {
        text: `${this.path}: ${DIVERGED_TEXT}`,
        remedy: CORRUPTION_REMEDY,
        identity: this.#member.identity,
      };
      return;
    }
    try {
      if (known?.settingAside === true) this.#openEmpty();
      else this.#openFiles(expectsLog);
    } catch (error) {
      if (!(error instanceof CorruptState)) throw error;
      this.#stateLoss = { text: error.message, remedy: CORRUPTION_REMEDY, identity: this.#member.identity };
      this.report.read(`${this.path}: node ${this.#member.nodeId}`);
      return;
    }
    this.#adoptIdentity();
    const loss = this.wal.loss ?? (hasLostLog ? `${this.wal.directory} holds no segment` : undefined);
    if (loss !== undefined) this.updateMember({ isLogDistrusted: true, lostSynced: true });
    // Without fsync, a truncated tail may have been acknowledged.
    const mayBeCut = this.wal.torn > 0 || this.wal.endedInZeros;
    if (mayBeCut && !this.#options.sync) this.updateMember({ isLogDistrusted: true });
    this.#reportState(loss);
  }

  #finishRenewal(): void {
    quarantineState(this.#files, this.path);
    this.updateMember({ settingAside: false });
  }

  /** Creates the first segment, so that a missing log later means a lost log. */
  #openEmpty(): void {
    this.#openFiles(false);
    this.wal.restart(0, 0);
  }

  #openFiles(expectsLog: boolean): void {
    const expected = { identity: identityBytes(this.#member.identity), log: expectsLog };
    const report = (line: string) => this.report.disagreed(line);
    this.#opened = openNodeFiles(this.#files, this.path, this.#options, expected, report);
    this.#snapshot = this.#opened.found[0];
  }

  /** A crash may have occurred after a snapshot was installed and before its identity was recorded. */
  #adoptIdentity(): void {
    const told = this.snapshot?.mark.identity ?? "";
    if (told !== "" && this.#member.identity === "") this.updateMember({ identity: told });
  }

  /** Reports how a node without state starts. */
  reportBeginning(): void {
    const { founders } = this.#member;
    const joins = "this node asks to join its cluster";
    this.report.done(founders.length === 0 ? joins : `this node founds a cluster of ${founders.join(", ")}`);
  }

  #reportState(loss: string | undefined): void {
    const { wal, snapshot, vote, report } = this;
    const { nodeId, identity, incarnation, isLogDistrusted } = this.#member;
    if (this.#predecessor !== undefined) {
      const { term, last, members } = this.#predecessor;
      return report.read(
        `${this.path}: the log of a Go server up to entry ${last.index} of term ${last.term}, in term ${term}, as a ` +
          `member of ${members.join(", ")}`,
      );
    }
    if (!this.recovered) return report.read(`${this.path}: nothing, this node is new (${nodeId})`);
    const formerFiles = this.#options.predecessors?.placeAside(this.path);
    if (formerFiles !== undefined) {
      report.read(`${formerFiles}: the log of the Go server that this state is from; "export-go" gives the state back`);
    }
    report.read(
      `${this.path}: node ${nodeId}, incarnation ${incarnation}, cluster ${identity === "" ? "unknown" : identity}`,
    );
    report.read(
      `term ${vote.state.term}, log (${wal.baseIndex}, ${wal.lastIndex}], the last of term ${wal.lastTerm}` +
        `, snapshot ${snapshot?.mark.index ?? "none"}, committed at least ${wal.commitHint}`,
    );
    if (loss !== undefined) report.disagreed(`the log may have lost synced entries: ${loss}`);
    else if (wal.torn > 0) {
      report.disagreed(`the log ended in an unfinished write of ${wal.torn} bytes`);
      const harmless = isLogDistrusted ? "" : ": it was never acknowledged";
      report.done(`cut ${wal.torn} bytes of an unfinished write off the log${harmless}`);
    }
    if (isLogDistrusted) {
      report.disagreed("the log may lack what this node had acknowledged");
      report.done("this node does not vote before a leader has brought it in step");
    }
  }
}

const DIVERGED_TEXT = "the state of this node has diverged from the cluster's and is no longer used";
const CORRUPTION_REMEDY =
  "Where other nodes have everything, move this directory and the store's away: this node then joins them again. Where there " +
  "are none, keep both: started without -clustered, and with server.dat removed, it goes on with what its store has.";
const LOST_REMEDY =
  "Only if that log is lost, move the store away: the node then joins its cluster again and gets everything from the others.";

/** Explains where a Go server kept its log, for a node that is now started in another working directory. */
function formerPlace({ clusterId, nodeId }: CheckedOptions): string {
  return `If it had none, a Go server kept the log in ${clusterId}/${nodeId} below the folder that it was started in: start ` +
    "this one there, too, or name that place with -cluster_log_path.";
}

/**
 * Whether the log continues this snapshot. It does not after a crash between the installation and the log's restart.
 */
function continues(wal: Wal, mark: { readonly index: number; readonly term: number }): boolean {
  return mark.index < wal.baseIndex || wal.term(mark.index) === mark.term;
}

/** Whether the machine rebooted while writes were not synced, so that the end of the log may be lost. */
function lostPower({ stopped, machineBoot }: MemberRecord, options: CheckedOptions): boolean {
  return !stopped && machineBoot !== "" && options.machineBoot !== "" && machineBoot !== options.machineBoot;
}

/** Returns the 16 bytes of a hexadecimal identity, or zeros for an empty one. */
export function identityBytes(identity: string): Uint8Array {
  const bytes = new Uint8Array(16);
  for (let i = 0; i < 16 && identity !== ""; i++) bytes[i] = parseInt(identity.slice(2 * i, 2 * i + 2), 16);
  return bytes;
}
