/**
 * Keeps a cluster from filling its disks. Each node measures its room and reports it to the leader, with the index that it had
 * applied. The leader subtracts the later entries, and proposes a write only if it stays above the floor of its class
 * (`protocol/disk_budget.ts`) on its own disk and on a quorum's. Acks, purges and deletions are always proposed.
 */
import type { Clock } from "../../ports/clock.ts";
import { type SpaceReserve, StoreFailed } from "../../ports/store.ts";
import {
  type Demand,
  diskBudget,
  fits,
  isLow,
  lackText,
  recordReserve,
  type Room,
  roomOn,
  usesHeadroom,
} from "../../protocol/disk_budget.ts";
import type { Operation } from "../../protocol/operations/operations.ts";
import type { Millis } from "../../protocol/units.ts";
import type { NodeId, Raft, RoomReport } from "../core/mod.ts";
import type { RaftDirectory } from "../disk/mod.ts";
import { betterLeader, type MemberDisk, membersToSpare, voterWithoutRoom } from "./quorum_space.ts";
import { AMPLE_FILES, SpaceLedger } from "./space_ledger.ts";
import type { MemoryReport } from "../../protocol/memory_budget.ts";

/** A message is in the log and in the store. Both count on each disk, because the two may share one. */
const COPIES = 2;
const MEASURE_INTERVAL: Millis = 100;
/** With this much room a node measures less often. */
const AMPLE_BYTES = 1024 ** 3, AMPLE_INTERVAL: Millis = 1_000;
const NOTHING: Demand = { kind: "message", bytes: 0 };

export interface LowSpaceDependencies {
  readonly raft: Raft;
  readonly directory: RaftDirectory;
  readonly reserve: SpaceReserve | undefined;
  /** It is reported together with the room. */
  readonly memory?: MemoryReport | undefined;
  readonly clock: Clock;
  /** The index of the last entry whose messages the store has. */
  applied(): number;
  changed(isLow: boolean): void;
  handOver(to: NodeId): void;
}

export class LowSpace {
  readonly #deps: LowSpaceDependencies;
  #report: RoomReport | undefined;
  /** Why the store's reserve cannot be restored. */
  #lack: StoreFailed | undefined;
  #isLow = false;
  #measureAt: Millis = -Infinity;
  /** The expected size of the next snapshot, and what the state has gained since the last one was begun. */
  #snapshotBytes = 0;
  #growth = 0;
  #ledger: { readonly term: number; readonly entries: SpaceLedger } | undefined;
  /** This much fits on every member that gets entries, so it needs no decision. */
  #certain = 0;

  constructor(deps: LowSpaceDependencies) {
    this.#deps = deps;
  }

  /** Whether the log must be kept as short as possible. */
  get isLow(): boolean {
    return this.#isLow;
  }

  /** Whether there is so much room that obsolete files may stay for a while. */
  get isAmple(): boolean {
    return (this.#report?.bytes ?? Infinity) >= AMPLE_BYTES;
  }

  /** On a leader. A member that is down counts too, because it must catch up later. */
  get memberMemory(): ReadonlyMap<NodeId, MemoryReport> {
    const { peers } = this.#deps.raft;
    return new Map(peers.flatMap(({ id, room }) => room?.memory === undefined ? [] : [[id, room.memory]]));
  }

  snapshotBegun(): void {
    this.#growth = 0;
  }

  /** The next snapshot will be about as large as this one, and must fit beside it. */
  snapshotWritten(bytes: number): void {
    this.#snapshotBytes = bytes + this.#growth;
    this.#measureAt = -Infinity;
    this.#deps.reserve?.keepFree?.(this.#snapshotBytes);
  }

  /** The next snapshot is another node's, whatever the size of this node's state. */
  snapshotFetched(bytes: number): void {
    this.snapshotBegun();
    this.snapshotWritten(bytes);
  }

  /** An applied entry has enlarged the state, and so the next snapshot. */
  stateGrew(bytes: number): void {
    if (bytes === 0) return;
    this.#growth += bytes;
    this.#snapshotBytes += bytes;
    this.#deps.reserve?.keepFree?.(this.#snapshotBytes);
  }

  /** Writes a snapshot of `bytes`, with the reserve's space if the disk has no other. */
  lend(bytes: number, write: () => Promise<void>): Promise<void> {
    // Entries that were in flight may take a part of the lent space.
    const attempts = () => write().catch((error) => this.spend(error) ? write() : Promise.reject(error));
    return this.#deps.reserve?.lend?.(bytes, attempts) ?? write();
  }

  /** Returns whether the failed write may succeed now. */
  spend(failure: Error): boolean {
    if (this.#deps.reserve?.spend(failure) !== true) return false;
    this.#measureAt = -Infinity;
    this.#certain = 0;
    this.#deps.changed(this.#isLow = true);
    return true;
  }

  tick(): void {
    if (this.#deps.clock.now() >= this.#measureAt) {
      this.#measure();
      if (this.#isLow) this.refusalOf(NOTHING);
    }
    this.#review();
  }

  /** Returns why this leader cannot propose that much, or `undefined`. It may hand over to a node that can. */
  refusalOf(asked: Demand): StoreFailed | undefined {
    const { bytes } = asked;
    const { raft, directory, handOver } = this.#deps;
    if (raft.role !== "leader" || (this.#ledger?.term === raft.term && COPIES * bytes < this.#certain)) {
      return undefined;
    }
    const demand = { ...asked, bytes: COPIES * bytes };
    this.#measure();
    const [room, peers] = [this.#roomLeft(this.#report), this.#peers()];
    const lack = usesHeadroom(asked) ? undefined : this.#lack;
    if (lack === undefined && (room === undefined || fits(room, demand))) {
      const needed = voterWithoutRoom(peers, raft.quorum, demand);
      return lackOn(peers.find(({ id }) => id === needed), demand);
    }
    const successor = this.#isLow ? betterLeader(peers, raft.quorum, demand) : undefined;
    if (successor !== undefined) handOver(successor);
    // The client may be connected to another node, which has the same paths.
    const place = `at node ${JSON.stringify(directory.member.nodeId)}`;
    if (lack !== undefined) return new StoreFailed("full", `${lack.message} ${place}`);
    return new StoreFailed("full", lackText(`${directory.logPath} ${place}`, room, demand));
  }

  /** The leader has appended messages up to `index`, and has not sent them yet. */
  proposed(index: number, { bytes }: Demand, operations: readonly Operation[]): void {
    this.#entries.add(index, COPIES * bytes, operations);
    this.#certain -= COPIES * bytes;
    if (this.#certain <= 0) this.#review();
  }

  #measure(): void {
    const { raft, directory, reserve, clock, applied, changed } = this.#deps;
    this.#lack = reserve?.restore();
    const [space, stored] = [directory.space(), reserve?.room?.()];
    const rooms = stored === undefined ? [] : [stored];
    if (space !== undefined && (stored === undefined || space.device !== reserve?.device)) {
      // A disk that has only the log keeps its reserve as free space.
      rooms.push(roomOn(space, this.#snapshotBytes + recordReserve(diskBudget(space.size).margin)));
    }
    const [least] = rooms.sort((one, other) => one.bytes - other.bytes);
    const files = Math.min(...rooms.map(({ files = Infinity }) => files));
    // A node that starts has applied nothing, but its disk already has the messages of the compacted entries.
    const index = Math.max(applied(), directory.wal.baseIndex);
    // The leader subtracts both copies of the later entries, also of those that this log already has.
    const written = least === undefined ? 0 : directory.wal.bytesBetween(index + 1, directory.wal.lastIndex);
    const bytes = Math.min((least?.bytes ?? 0) + written, this.#lack === undefined ? Infinity : -1);
    this.#report = least && { ...least, bytes, files, index, ...this.#memory };
    raft.setRoom(this.#report);
    this.#measureAt = clock.now() + (least !== undefined && this.isAmple ? AMPLE_INTERVAL : MEASURE_INTERVAL);
    const wasLow = this.#isLow;
    this.#isLow = this.#lack !== undefined || rooms.some(isLow);
    if (this.#isLow !== wasLow) changed(this.#isLow);
  }

  get #memory(): Pick<RoomReport, "memory"> {
    const { capacity = Infinity, clients = 0 } = this.#deps.memory ?? {};
    return capacity === Infinity ? {} : { memory: { capacity, clients: Math.ceil(clients) } };
  }

  /** Decides which members get entries, and how much fits on all of them. */
  #review(): void {
    const { raft } = this.#deps;
    this.#certain = 0;
    if (raft.role !== "leader") return void (this.#ledger = undefined);
    const peers = this.#peers();
    const spared = membersToSpare(peers, raft.quorum, raft.voters);
    raft.spare(spared);
    let certain = this.#isLow ? 0 : certainIn(this.#roomLeft(this.#report));
    for (const { id, disk, room } of peers) {
      if (spared.includes(id)) continue;
      certain = Math.min(certain, disk === "low" || disk === "full" ? 0 : certainIn(room));
    }
    // A member that has not reported yet may do so at any moment.
    this.#certain = certain === Infinity || peers.length < raft.livePeers.length ? 0 : certain;
  }

  /** A new leader cannot count on a member whose room it does not know yet. */
  #peers(): MemberDisk[] {
    const known = this.#deps.raft.livePeers.filter(({ hasReportedRoom }) => hasReportedRoom);
    return known.map(({ id, voter, state, match, reportedDisk: disk, room }) => {
      const backlog = room === undefined ? 0 : this.#entries.after(room.index);
      // A snapshot replaces the entries that the member lacks.
      return { id, voter, state, match, disk, backlog, room: state === "snapshot" ? room : this.#roomLeft(room) };
    });
  }

  #roomLeft(report: RoomReport | undefined): Room | undefined {
    if (report === undefined) return undefined;
    const { bytes, files = Infinity, index } = report;
    const created = files < AMPLE_FILES ? this.#entries.filesAfter(index) : 0;
    return { ...report, bytes: bytes - this.#entries.after(index), files: files - created };
  }

  get #entries(): SpaceLedger {
    const { raft: { term, lastIndex }, directory } = this.#deps;
    if (this.#ledger?.term === term) return this.#ledger.entries;
    const entries = new SpaceLedger(lastIndex, (from, to) => COPIES * directory.wal.bytesBetween(from, to));
    this.#ledger = { term, entries };
    return entries;
  }
}

function certainIn(room: Room | undefined): number {
  return (room?.files ?? Infinity) < AMPLE_FILES ? 0 : room?.bytes ?? Infinity;
}

function lackOn(member: MemberDisk | undefined, demand: Demand): StoreFailed | undefined {
  if (member === undefined) return undefined;
  return new StoreFailed(
    "full",
    lackText(`node ${JSON.stringify(member.id)}, which a quorum needs`, member.room, demand),
  );
}
