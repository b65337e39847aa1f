/** Requests snapshots and messages from other nodes. */
import type { Millis } from "../../protocol/units.ts";
import type { MembershipAt, SnapshotMark } from "../core/mod.ts";
import type { ByteReader, Transport } from "../wire/mod.ts";
import { type BulkRequest, encodeRequest, readReply } from "./bulk_format.ts";

export interface BulkClientDependencies {
  readonly transport: Pick<Transport, "ask">;
  readonly clusterId: string;
  readonly nodeId: string;
  /** Returns the membership that this node knows. Before it knows its cluster, that list is unverified. */
  membership(): MembershipAt;
  /** Empty when unknown. */
  leader(): string;
  identity(): string;
}

const ANSWER_TIMEOUT: Millis = 2000;

export class BulkClient {
  readonly #parts: BulkClientDependencies;
  /** The snapshot that was announced last. Its membership may be newer than this node's. */
  announced: SnapshotMark | undefined;

  constructor(parts: BulkClientDependencies) {
    this.#parts = parts;
  }

  /** The leader and all other members, from the announced snapshot unless this node knows a later membership. */
  get others(): readonly string[] {
    const known = this.#parts.membership();
    const isNewer = this.announced !== undefined && this.announced.index >= known.index;
    const { members } = (isNewer ? this.announced!.membership : known).membership;
    const ids = [this.#parts.leader(), ...members.map((member) => member.id)];
    return [...new Set(ids)].filter((id) => id !== "" && id !== this.#parts.nodeId);
  }

  /**
   * Returns `gone` if the node does not have the data, `deleted` after a committed deletion, and `undefined` without a
   * reply.
   */
  async ask(id: string, request: BulkRequest): Promise<ByteReader | "gone" | "deleted" | undefined> {
    const { transport, clusterId } = this.#parts;
    const identity = this.#parts.identity() || (this.announced?.identity ?? "");
    const answer = await transport.ask(id, encodeRequest(clusterId, identity, request), ANSWER_TIMEOUT);
    if (answer.kind !== "reply") return undefined;
    try {
      const { status, body } = readReply(answer.payload);
      if (status === "ok") return body;
      return status !== "gone" ? undefined : body.done || body.byte() !== 1 ? "gone" : "deleted";
    } catch {
      return undefined;
    }
  }
}
