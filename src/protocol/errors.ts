/** Error texts that clients match exactly, misspellings included. A refusal sends one of them verbatim. */

/** Texts without a variable part. */
export const Text = {
  invalidConnectRequest: "stan: invalid connection request",
  invalidClientId: "stan: invalid clientID: only alphanumeric and `-` or `_` characters allowed",
  clientIdRegistered: "stan: clientID already registered",
  /** The text of the clients' own timeout. It is no refusal: the outcome is unknown. */
  publishAckTimeout: "stan: publish ack timeout",
  invalidPublishRequest: "stan: invalid publish request",
  invalidSubscribeRequest: "stan: invalid subscription request",
  clientIdMissing: "stan: clientID missing",
  invalidAckWait: "stan: invalid ack wait time, should be >= 1s",
  invalidMaxInFlight: "stan: invalid MaxInflight, should be >= 1",
  invalidStartPosition: "stan: invalid start position",
  invalidSubject: "stan: invalid subject",
  unknownClientId: "stan: unknown clientID",
  durableNameWithColon: "stan: durable name of a durable queue subscriber can't contain the character ':'",
  duplicateDurable: "stan: duplicate durable registration",
  invalidUnsubscribeRequest: "stan: invalid unsubscribe request",
  unknownChannel: "stan: unknown channel",
  invalidSubscription: "stan: invalid subscription",
  invalidCloseRequest: "stan: invalid close request",
  unknownConnection: "client has been replaced or is no longer registered",
  tooManyChannels: "too many channels",
  tooManySubscriptions: "too many subscriptions per channel",
  channelBeingDeleted: "stan: channel is being deleted",
  notLeader: "node is not the leader",
  leadershipLost: "leadership lost while committing log",
} as const;

/** A channel name that differs from an existing one in case only. The misspelling is the Go server's. */
export function caseConflict(wanted: string, existing: string): string {
  return `rejecting channel "${wanted}" because channel "${existing}" alreay exists (different cases not allowed)`;
}

/**
 * The message would exceed `max_payload` on delivery. Refusing the publish keeps it from blocking subscribers later.
 */
export function tooLargeToDeliver(size: number, maxPayload: number): string {
  return `stan: message too large: ${size} bytes when delivered, max_payload is ${maxPayload}`;
}

/** A channel cannot be created on a subject that an indexed stream captures. */
export function capturedBy(channel: string, stream: string): string {
  return `stan: no channel "${channel}": the JetStream stream "${stream}" takes what is published there`;
}

/** STAN clients cannot use an indexed stream as a channel. */
export function ofStream(stream: string): string {
  return `stan: this is the JetStream stream "${stream}", which is no channel`;
}

/** An operator has migrated the durable, or the durable queue group, to JetStream. */
export function movedToJetStream(consumer: string, stream: string): string {
  return `stan: durable has moved to JetStream: consumer ${consumer} of stream ${stream}`;
}

/**
 * The server cannot start. `message` follows `Failed to start: ` in the log, or with `isWholeLine` is the whole line.
 * `code` is the exit code.
 */
export class StartFailed extends Error {
  override readonly name = "StartFailed";
  readonly isWholeLine: boolean;
  constructor(
    message: string,
    readonly code: number = 1,
    options: { cause?: unknown; isWholeLine?: boolean } = {},
  ) {
    super(message, options);
    this.isWholeLine = options.isWholeLine ?? false;
  }
}

/** The text of anything thrown. */
export function messageOf(thrown: unknown): string {
  return thrown instanceof Error ? thrown.message : String(thrown);
}
