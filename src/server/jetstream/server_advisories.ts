/** The advisories about a whole server or cluster. */
import { doInSlices } from "../../ports/time_slices.ts";
import type { Journal } from "../../ports/journal.ts";
import type { Steps } from "../../protocol/steps.ts";
import type { Millis } from "../../protocol/units.ts";
import { Advisories, type AdvisoryDependencies, type Leadership } from "./advisories.ts";
import { clusterInfo } from "./api/stream_info.ts";

export interface ServerAdvisoryDependencies extends AdvisoryDependencies {
  readonly journal: Pick<Journal, "nodeId" | "describe">;
  readonly clusterName: string;
  readonly natsName?: () => string;
  /** Announces the lost quorum for each stream and consumer. */
  readonly announceLoss: () => Steps;
}

/** A node reports a lost quorum after this time without a leader, and again at this interval, as nats-server does. */
const LOSS_INTERVAL: Millis = 10_000;

export class ServerAdvisories {
  readonly #deps: ServerAdvisoryDependencies;
  readonly #advisories: Advisories;
  /** When the lost quorum is announced next; `undefined` while there is a leader. */
  #lossDueAt: Millis | undefined;
  #isOutOfSpace = false;
  /** The requests that were refused since the last advisory. */
  #dropped = 0;

  constructor(deps: ServerAdvisoryDependencies) {
    this.#deps = deps;
    this.#advisories = new Advisories(deps);
  }

  /** This server has become leader. */
  elected(): void {
    const { journal, clusterName } = this.#deps;
    const { cluster } = clusterInfo(journal.describe?.(), this.#deps) as { cluster?: Leadership };
    if (cluster === undefined) return;
    const content = { leader: cluster.leader, replicas: cluster.replicas, cluster: clusterName };
    this.#advisories.system("DOMAIN.LEADER_ELECTED", "domain_leader_elected", content);
  }

  /** A request was refused because too many are in flight. */
  overloaded(): void {
    this.#dropped++;
  }

  setOutOfSpace(isOutOfSpace: boolean): void {
    if (isOutOfSpace && !this.#isOutOfSpace) {
      const content = { server: this.#name, server_id: this.#name, cluster: this.#deps.clusterName };
      this.#advisories.system("SERVER.OUT_OF_STORAGE", "server_out_of_space", content);
    }
    this.#isOutOfSpace = isOutOfSpace;
  }

  /** Called about once a second. */
  maintain(): void {
    if (this.#dropped > 0) {
      this.#advisories.system("API.LIMIT_REACHED", "api_limit_reached", { server: this.#name, dropped: this.#dropped });
      this.#dropped = 0;
    }
    this.#checkQuorum();
  }

  #checkQuorum(): void {
    const { journal, clock, announceLoss } = this.#deps;
    if (journal.describe?.().leader !== "") return this.#lossDueAt = undefined;
    this.#lossDueAt ??= clock.now() + LOSS_INTERVAL;
    if (clock.now() < this.#lossDueAt) return;
    const next = this.#lossDueAt = clock.now() + LOSS_INTERVAL;
    const steps = announceLoss();
    void doInSlices(() => this.#lossDueAt === next && steps.next().done !== true, clock);
  }

  get #name(): string {
    return this.#deps.journal.nodeId || (this.#deps.natsName?.() ?? "");
  }
}
