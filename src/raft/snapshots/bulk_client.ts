/** Asks other nodes for snapshots and messages, and knows which nodes to ask. */
import type { Millis } from "../../protocol/units.ts";
import type { MembershipAt, SnapshotMark } from "../core/mod.ts";
import type { ByteReader, Transport } from "../wire/mod.ts";
import { type BulkRequest, encodeRequest, readReply } from "./bulk_format.ts";

export interface BulkClientDependencies {
  readonly transport: Pick<Transport, "ask">;
  readonly clusterId: string;
  readonly nodeId: string;
  /**
   * The members as far as this node knows: before it knows its cluster, those that another process named, rightly or not.
   */
  membership(): MembershipAt;
  /** Empty when unknown. */
  leader(): string;
  identity(): string;
}

const ANSWER_TIMEOUT: Millis = 2000;

export class BulkClient {
  readonly #parts: BulkClientDependencies;
  /** The snapshot that another node told of last: it may know more of the cluster than this node does. */
  announced: SnapshotMark | undefined;

  constructor(parts: BulkClientDependencies) {
    this.#parts = parts;
  }

  /** The leader, and all other members: those that the snapshot names, unless this node knows of changes behind that. */
  get others(): readonly string[] {
    const known = this.#parts.membership();
    const isNewer = this.announced !== undefined && this.announced.index >= known.index;
    const { members } = (isNewer ? this.announced!.membership : known).membership;
    const ids = [this.#parts.leader(), ...members.map((member) => member.id)];
    return [...new Set(ids)].filter((id) => id !== "" && id !== this.#parts.nodeId);
  }

  /** `gone`: not there (any more). `deleted`: by agreement, for good. `undefined`: no answer. */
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
