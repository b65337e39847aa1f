/**
 * The bus of every part that acts for users. Users choose reply subjects, inboxes, deliver subjects, republish destinations
 * and stream subjects, but the server sends and subscribes with its own permissions. This wrapper keeps three invariants:
 *
 * - What is sent through it is a reply, unless the caller gives another provenance.
 * - Nothing sent through it reaches a subject on which a server takes commands.
 * - No subscription made through it receives admin or Raft messages.
 */
import type { LimitedLog } from "../ports/limited_log.ts";
import type {
  BusReply,
  BusSubscription,
  FurtherReplies,
  Handler,
  MessageBus,
  NatsEndpoint,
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

/** Optional methods that neither send nor subscribe. */
const FORWARDED = [
  "isHeard",
  "isHeardAfar",
  "hasLiteralSubscriber",
  "push",
  "relax",
  "caughtUp",
  "paced",
  "holdBack",
  "claim",
  "requester",
  "onTopology",
  "onRemoteInterest",
  "onSubscribers",
];

const encoder = new TextEncoder();
const decoder = new TextDecoder();

export class UserBus implements MessageBus {
  readonly #inner: MessageBus;
  readonly #refusals: UserBusOptions["refusals"];
  readonly #isJetStreamClient: boolean;
  readonly publishAs?: NonNullable<MessageBus["publishAs"]>;

  constructor(inner: MessageBus, { refusals, isJetStreamClient = false }: UserBusOptions) {
    this.#inner = inner;
    this.#refusals = refusals;
    this.#isJetStreamClient = isJetStreamClient;
    if (inner.publishAs !== undefined) {
      this.publishAs = (to, subject, reply, payload, start, data, end, provenance = REPLY) => {
        const isPermitted = this.#permits(
          to,
          isJetStreamClient && reply.length === 0 && data === end && isFlowControl(to),
        );
        return isPermitted && inner.publishAs!(to, subject, reply, payload, start, data, end, provenance);
      };
    }
    for (const name of FORWARDED) {
      const method: unknown = Reflect.get(inner, name);
      if (typeof method === "function") Reflect.set(this, name, method.bind(inner));
    }
  }

  get connected(): boolean {
    return this.#inner.connected;
  }

  get maxPayload(): number {
    return this.#inner.maxPayload;
  }

  get url(): string {
    return this.#inner.url;
  }

  get way(): NatsEndpoint | undefined {
    return this.#inner.way;
  }

  subscribe(subject: string, handler: Handler, stream?: StoringStream): BusSubscription {
    if (!overlapsPrivateSubjects(subject)) return this.#inner.subscribe(subject, handler, stream);
    return this.#inner.subscribe(subject, (message) => {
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
      this.#inner.publish(subject, payload, start, end, provenance);
  }

  publishRequest(
    subject: SubjectBytes,
    reply: SubjectBytes,
    payload: Uint8Array,
    provenance: Provenance = REPLY,
  ): boolean {
    return this.#permits(subject, this.#isJetStreamClient) &&
      this.#inner.publishRequest(subject, reply, payload, provenance);
  }

  request(
    subject: string,
    payload: Uint8Array,
    timeout: Millis,
    further?: FurtherReplies,
    provenance: Provenance = REPLY,
    headers?: string,
  ): Promise<BusReply> {
    if (!this.#permits(encoder.encode(subject), this.#isJetStreamClient)) {
      return Promise.resolve({ kind: "no responders" });
    }
    return this.#inner.request(subject, payload, timeout, further, provenance, headers);
  }

  flush(): Promise<void> {
    return this.#inner.flush();
  }

  onBatchEnd(listener: () => void): void {
    this.#inner.onBatchEnd(listener);
  }

  onConnection(listener: (connected: boolean) => void): void {
    this.#inner.onConnection(listener);
  }

  close(): Promise<void> {
    return this.#inner.close();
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
