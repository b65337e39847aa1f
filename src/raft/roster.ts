/** The newest membership that this node knows, which may be uncommitted. */
import { isSameNode, memberOf, type MembershipAt } from "./core/mod.ts";
import type { RaftDirectory } from "./disk/mod.ts";

export class Roster {
  readonly #directory: RaftDirectory;
  #newest: MembershipAt = { index: 0, membership: { members: [] } };

  constructor(directory: RaftDirectory) {
    this.#directory = directory;
  }

  get newest(): MembershipAt {
    return this.#newest;
  }

  /** Nodes with the same id and different incarnations are different members. */
  has(id: string, incarnation: string): boolean {
    const member = memberOf(this.#newest.membership, id);
    return member !== undefined && isSameNode(member, incarnation);
  }

  get hasThisNode(): boolean {
    const { nodeId, incarnation } = this.#directory.member;
    return this.has(nodeId, incarnation);
  }

  /** Sets the membership recovered from the log. */
  begin(membership: MembershipAt): void {
    this.#newest = membership;
  }

  /** Sets a new membership. A removed node that is a member again clears its removal. */
  change(membership: MembershipAt): void {
    this.#newest = membership;
    const { removedAt } = this.#directory.member;
    if (removedAt > 0 && membership.index > removedAt && this.hasThisNode) {
      this.#directory.updateMember({ removedAt: 0 });
    }
  }
}
