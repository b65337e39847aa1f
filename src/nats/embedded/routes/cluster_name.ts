/**
 * The name that all servers of a cluster share. Without a configured name, nats-server and older builds of this server
 * generate one at each start, and a server that meets a greater name adopts it and closes all its other routes. This
 * server never triggers that: without a configured name it presents its peer's name, and ignores changes of the peer's.
 */
const MAX_LENGTH = 256;

/** This name looks generated and sorts after every generated one, so a server that has it keeps it. */
export const LASTING_NAME = "zzzzzzzzUnnamedCluster";

export class ClusterName {
  readonly isConfigured: boolean;
  /** The name that operators and clients see. */
  text: string;

  constructor(configured: string | undefined) {
    this.isConfigured = configured !== undefined && configured !== "";
    this.text = this.isConfigured ? configured! : LASTING_NAME;
  }

  /**
   * Returns the name to present to a server that calls itself `peer`, which is `undefined` if it has not said so yet.
   */
  towards(peer: string | undefined): string {
    return this.isConfigured ? this.text : peer ?? this.text;
  }

  /**
   * Whether a route to a server with this name is allowed, in which case this server adopts the name. `fixed` is the
   * name that is configured on one of the current peers.
   */
  agrees(name: string, isInvented: boolean, fixed: string | undefined): boolean {
    if (name === this.text) return true;
    if (this.isConfigured || name === "" || name.length > MAX_LENGTH) return false;
    if (fixed !== undefined && fixed !== name) return isInvented;
    this.text = name;
    return true;
  }
}
