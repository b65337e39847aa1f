/** Chooses how a node enters its cluster: it resumes, rejoins, founds one, joins one, or takes over a Go cluster. */
import type { Replica } from "../ports/journal.ts";
import { StartFailed } from "../protocol/errors.ts";
import type { RaftDirectory } from "./disk/mod.ts";
import { claimOf, findFounders } from "./inheritance/mod.ts";
import type { Links, Network } from "./network.ts";
import type { RaftPorts } from "./ports.ts";
import type { CheckedOptions } from "./raft_options.ts";
import { decideStart, meet, refuseStandaloneStore, rejoin } from "./start/mod.ts";

export interface StartupDependencies {
  readonly options: CheckedOptions;
  readonly ports: RaftPorts;
  readonly directory: RaftDirectory;
  readonly network: Pick<Network, "open">;
  readonly boot: string;
  readonly stopped: () => boolean;
  /** Runs the node. It is called once the directory records how the cluster is formed. */
  readonly run: (replica: Replica, links: Links) => Promise<void>;
  /** Receives the error of a start that continued in the background. */
  readonly failed: (error: unknown) => void;
}

const FORCING_INTERRUPTED = "forcing the membership was interrupted: run it again with the same list and flags";

export class Startup {
  /** True while the node surveys its peers to decide how the cluster is formed. */
  isDeciding = false;
  readonly #deps: StartupDependencies;
  readonly #options: CheckedOptions;
  readonly #ports: RaftPorts;
  readonly #directory: RaftDirectory;

  constructor(deps: StartupDependencies) {
    this.#deps = deps;
    this.#options = deps.options;
    this.#ports = deps.ports;
    this.#directory = deps.directory;
  }

  /** Resolves when the node runs, or when it has to wait for other nodes first. */
  async begin(replica: Replica): Promise<void> {
    const directory = this.#directory;
    if (directory.member.forcing) throw new StartFailed(`${directory.path}: ${FORCING_INTERRUPTED}`);
    if (this.#options.store.apart === true) refuseStandaloneStore(directory);
    const links = await this.#deps.network.open();
    if (directory.predecessor !== undefined && !this.#hasPast) {
      // The start must not wait, because the other nodes may be started only after this one is ready.
      void this.#inherit(replica, links).catch((error: unknown) => this.#deps.failed(error));
      return;
    }
    const { leastNodes, peers, bootstrap } = this.#options;
    if (leastNodes > 0 && peers.length === 0 && !bootstrap && !this.#hasPast) {
      void this.#meet(replica, links).catch((error: unknown) => this.#deps.failed(error));
      return;
    }
    if (directory.stateLoss !== undefined) await this.#rejoin(links);
    else await this.#chooseFounders(links);
    if (this.#deps.stopped()) throw new StartFailed("stopped while starting");
    await this.#deps.run(replica, links);
  }

  /** Founds a cluster with the members of the Go server's cluster. */
  async #inherit(replica: Replica, links: Links): Promise<void> {
    const directory = this.#directory;
    const { nodeId } = directory.member;
    const self = { nodeId, ...claimOf(directory.member, directory.predecessor) };
    const { stopped } = this.#deps;
    const founders = await findFounders({ ...this.#ports, self, discovery: links.discovery, stopped });
    if (founders === undefined) return;
    directory.beginCluster({ founders, term: directory.predecessor!.term });
    directory.reportBeginning();
    await this.#deps.run(replica, links);
  }

  /** Founds a cluster with the nodes that respond, or joins their cluster. */
  async #meet(replica: Replica, links: Links): Promise<void> {
    const { nodeId } = this.#directory.member;
    const { leastNodes: least } = this.#options;
    const { stopped } = this.#deps;
    // Other nodes may have adopted the founders that an earlier start has named.
    if (this.#directory.member.founders.length === 0) {
      const decision = await meet({ ...this.#ports, nodeId, least, discovery: links.discovery, stopped });
      if (decision === undefined) return;
      this.#directory.beginCluster(decision);
    }
    this.#directory.reportBeginning();
    await this.#deps.run(replica, links);
  }

  #rejoin({ control, discovery }: Links): Promise<void> {
    const { clusterId } = this.#options;
    const { stopped } = this.#deps;
    return rejoin(this.#directory, {
      clusterId,
      boot: this.#deps.boot,
      discovery,
      bus: control,
      ...this.#ports,
      stopped,
    });
  }

  get #hasPast(): boolean {
    const directory = this.#directory;
    if (directory.stateLoss !== undefined) return true;
    return directory.member.identity !== "" || directory.wal.lastIndex > 0 || directory.snapshot !== undefined;
  }

  /** A node without state decides how it starts, and persists the decision before it tells any other node. */
  async #chooseFounders({ control, discovery }: Links): Promise<void> {
    const { member } = this.#directory;
    const mayForm = this.#options.peers.length > 0 || this.#options.bootstrap;
    if (this.#hasPast) return;
    if (mayForm) {
      this.isDeciding = true;
      // The operator may have corrected the peer list since an earlier start.
      this.#directory.updateMember({ founders: [] });
      const deps = { ...this.#ports, nodeId: member.nodeId, boot: this.#deps.boot, discovery, bus: control };
      this.#directory.beginCluster(await decideStart({ ...deps, options: this.#options }));
      this.isDeciding = false;
    }
    this.#directory.reportBeginning();
  }
}
