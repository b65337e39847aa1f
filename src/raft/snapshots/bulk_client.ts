/** Requests snapshots and messages from other nodes. */
import type { Clock } from "../../ports/clock.ts";
import { GrowingTimeout } from "../../protocol/growing_timeout.ts";
import type { Millis } from "../../protocol/units.ts";
import type { MembershipAt, SnapshotMark } from "../core/mod.ts";
import type { ByteReader, Transport } from "../wire/mod.ts";
import { type BulkRequest, encodeRequest, readReply } from "./bulk_format.ts";

export interface BulkClientDependencies {
  readonly transport: Pick<Transport, "ask">;
  readonly clock: Clock;
  readonly clusterId: string;
  readonly nodeId: string;
  /** Returns the membership that this node knows. Before it knows its cluster, that list is unverified. */
  membership(): MembershipAt;
  /** Empty when unknown. */
  leader(): string;
  identity(): string;
}

/** The longest timeout lets a piece of 512 KB pass at 128 kbit/s. */
const REPLY_TIMEOUT: Millis = 2000, REPLY_TIMEOUT_MAX: Millis = 40_000;

export class BulkClient {
  readonly #deps: BulkClientDependencies;
  /** By node id. */
  readonly #timeouts = new Map<string, GrowingTimeout>();
  /** The snapshot that was announced last. Its membership may be newer than this node's. */
  announced: SnapshotMark | undefined;

  constructor(deps: BulkClientDependencies) {
    this.#deps = deps;
  }

  /** The leader and all other members, from the announced snapshot unless this node knows a later membership. */
  get others(): readonly string[] {
    const known = this.#deps.membership();
    const isNewer = this.announced !== undefined && this.announced.index >= known.index;
    const { members } = (isNewer ? this.announced!.membership : known).membership;
    const ids = [this.#deps.leader(), ...members.map((member) => member.id)];
    return [...new Set(ids)].filter((id) => id !== "" && id !== this.#deps.nodeId);
  }

  /**
   * Returns `gone` if the node does not have the data, `deleted` after a committed deletion, `corrupt` if it can never
   * read the first message, and `undefined` without a reply.
   */
  async ask(id: string, request: BulkRequest): Promise<ByteReader | "gone" | "deleted" | "corrupt" | undefined> {
    const { transport, clusterId, clock } = this.#deps;
    const identity = this.#deps.identity() || (this.announced?.identity ?? "");
    const timeout = this.#timeouts.get(id) ?? new GrowingTimeout(REPLY_TIMEOUT, REPLY_TIMEOUT_MAX);
    this.#timeouts.set(id, timeout);
    const askedAt = clock.now();
    const response = await transport.ask(id, encodeRequest(clusterId, identity, request), timeout.value);
    timeout.took(clock.now() - askedAt);
    if (response.kind !== "reply") return undefined;
    try {
      const { status, body } = readReply(response.payload);
      if (status === "ok") return body;
      if (status === "corrupt") return status;
      return status !== "gone" ? undefined : body.done || body.byte() !== 1 ? "gone" : "deleted";
    } catch {
      return undefined;
    }
  }
}
