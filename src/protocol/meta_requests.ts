/** The JetStream requests that the system account passes to the streaming server. */

export interface MetaRequest {
  readonly subject: string;
  /** The subject after the prefix of the API, e.g. `SERVER.REMOVE`. */
  readonly operation: string;
  readonly text: string;
}

export interface MetaReply {
  readonly text: string;
  /** The node that the request has removed from the cluster. */
  readonly removed?: string;
}

/** Resolves with `undefined` if another server replies. */
export type MetaHandler = (request: MetaRequest) => Promise<MetaReply | undefined> | undefined;
