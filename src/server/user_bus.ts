/**
 * The bus of every part that acts for users. Users choose reply subjects, inboxes, deliver subjects, republish destinations
 * and stream subjects, but the server sends and subscribes with its own permissions. This wrapper keeps three invariants:
 *
 * - What is sent through it is a reply, unless the caller gives another provenance.
 * - Nothing sent through it reaches a subject on which a server takes commands.
 * - No subscription made through it receives admin or Raft messages.
 */
import { BusWrapper } from "../ports/bus_wrapper.ts";
import type { LimitedLog } from "../ports/limited_log.ts";
import type {
  BusReply,
  BusSubscription,
  FurtherReplies,
  Handler,
  MessageBus,
  StoringStream,
  SubjectBytes,
} from "../ports/message_bus.ts";
import {
  isFlowControl,
  isJetStreamCommand,
  isPrivateSubject,
  isServerSubject,
  overlapsPrivateSubjects,
} from "../protocol/subjects/reserved_subjects.ts";
import type { Millis } from "../protocol/units.ts";
import { type Provenance, REPLY } from "../protocol/provenance.ts";

export interface UserBusOptions {
  /** Receives a line for each dropped message. */
  readonly refusals: Pick<LimitedLog, "error">;
  /**
   * Mirrors and sources are JetStream clients: their requests, acks and flow control replies may go to JetStream's subjects.
   * Deliveries and republished messages never may.
   */
  readonly isJetStreamClient?: boolean;
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();

export class UserBus extends BusWrapper {
  readonly #refusals: UserBusOptions["refusals"];
  readonly #isJetStreamClient: boolean;

  constructor(inner: MessageBus, { refusals, isJetStreamClient = false }: UserBusOptions) {
    super(inner);
    this.#refusals = refusals;
    this.#isJetStreamClient = isJetStreamClient;
    this.adopt({
      publishAs: (publishAs) => (to, subject, reply, payload, start, data, end, provenance = REPLY) =>
        this.#permits(to, isJetStreamClient && reply.length === 0 && data === end && isFlowControl(to)) &&
        publishAs(to, subject, reply, payload, start, data, end, provenance),
      // Each account's bus gets a wrapper of its own.
      inAccount: "omit",
      serverId: "forward",
      way: "forward",
      isHeard: "forward",
      isHeardAfar: "forward",
      isHeardOverRoute: "forward",
      hasLiteralSubscriber: "forward",
      isMember: "forward",
      push: "forward",
      relax: "forward",
      caughtUp: "forward",
      paced: "forward",
      holdBack: "forward",
      claim: "forward",
      requester: "forward",
      onTopology: "forward",
      onRemoteInterest: "forward",
      onSubscribers: "forward",
    });
  }

  subscribe(subject: string, handler: Handler, stream?: StoringStream): BusSubscription {
    if (!overlapsPrivateSubjects(subject)) return this.inner.subscribe(subject, handler, stream);
    return this.inner.subscribe(subject, (message) => {
      if (!isPrivateSubject(message.buffer, message.subjectStart, message.subjectEnd)) handler(message);
    }, stream);
  }

  publish(
    subject: SubjectBytes,
    payload: Uint8Array,
    start?: number,
    end?: number,
    provenance: Provenance = REPLY,
  ): boolean {
    return this.#permits(subject, this.#isJetStreamClient) &&
      this.inner.publish(subject, payload, start, end, provenance);
  }

  publishRequest(
    subject: SubjectBytes,
    reply: SubjectBytes,
    payload: Uint8Array,
    provenance: Provenance = REPLY,
  ): boolean {
    return this.#permits(subject, this.#isJetStreamClient) &&
      this.inner.publishRequest(subject, reply, payload, provenance);
  }

  request(
    subject: string,
    payload: Uint8Array,
    timeout: Millis,
    further?: FurtherReplies,
    provenance: Provenance = REPLY,
    headers?: string,
    replyPrefix?: string,
  ): Promise<BusReply> {
    if (!this.#permits(encoder.encode(subject), this.#isJetStreamClient)) {
      return Promise.resolve({ kind: "no responders" });
    }
    return this.inner.request(subject, payload, timeout, further, provenance, headers, replyPrefix);
  }

  #permits(subject: SubjectBytes, allowsJetStream: boolean): boolean {
    if (!isServerSubject(subject) && (allowsJetStream || !isJetStreamCommand(subject))) return true;
    this.#refusals.error(() =>
      `Dropped a message to the reserved subject ${JSON.stringify(decoder.decode(subject))}: ` +
      "a client named it as a reply subject, inbox, deliver subject or republish destination"
    );
    return false;
  }
}
