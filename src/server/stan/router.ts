/** Routes STAN requests to their handlers while this server leads. */
import type { BusSubscription, Inbound, MessageBus } from "../../ports/message_bus.ts";
import {
  CloseRequest,
  ConnectRequest,
  SubscriptionRequest,
  UnsubscribeRequest,
} from "../../protocol/messages/client_messages.ts";
import type { ServerInfo } from "../../protocol/messages/stored_records.ts";
import { pingSubject } from "../../protocol/subjects/subjects.ts";
import type { Sessions } from "./sessions.ts";
import type { Subscriptions } from "./subscriptions.ts";
import { decoded, type Decoder, type Publisher } from "../publish/mod.ts";
import { contentKey, type RequestKey } from "../../protocol/operations/request_keys.ts";

export interface RequestHandlers {
  readonly sessions: Sessions;
  readonly publisher: Publisher;
  readonly subscriptions: Subscriptions;
}

/** A kind of STAN request other than a publish or a ping. */
export interface ClientRequest {
  readonly subject: string;
  /** Whether the request starts a client's session. */
  readonly connects: boolean;
  /** Returns the request's client and its {@link contentKey}, or `undefined` if it is malformed. */
  known(message: Inbound): { readonly clientId: string; readonly key: RequestKey } | undefined;
  handle(message: Inbound): void;
  /** Repeats the reply to a request that was already executed. */
  again(message: Inbound): void;
}

export function clientRequests(
  { sessions, subscriptions }: Pick<RequestHandlers, "sessions" | "subscriptions">,
  info: ServerInfo,
): readonly ClientRequest[] {
  const unsubscribe = (subject: string, remove: boolean): ClientRequest => ({
    subject,
    connects: false,
    known: knownBy(
      UnsubscribeRequest,
      ({ clientId, subject, inbox }) => contentKey("unsubscribe", clientId, subject, inbox),
    ),
    handle: (message) => subscriptions.unsubscribe(message, remove),
    again: (message) => subscriptions.endedBefore(message),
  });
  return [
    {
      subject: info.discovery,
      connects: true,
      known: knownBy(
        ConnectRequest,
        ({ clientId, heartbeatInbox }) => contentKey("connect", clientId, "", heartbeatInbox),
      ),
      handle: (message) => sessions.connect(message),
      again: (message) => sessions.connectedBefore(message),
    },
    {
      subject: info.subscribe,
      connects: false,
      known: knownBy(
        SubscriptionRequest,
        ({ clientId, subject, inbox }) => contentKey("subscribe", clientId, subject, inbox),
      ),
      handle: (message) => subscriptions.subscribe(message),
      again: (message) => subscriptions.subscribedBefore(message),
    },
    unsubscribe(info.unsubscribe, true),
    unsubscribe(info.subClose, false),
    {
      subject: info.close,
      connects: false,
      known: knownBy(CloseRequest, ({ clientId }) => contentKey("disconnect", clientId)),
      handle: (message) => sessions.close(message),
      again: (message) => sessions.closedBefore(message),
    },
  ];
}

function knownBy<T extends { readonly clientId: string }>(
  declared: Decoder<T>,
  key: (request: T) => RequestKey,
): ClientRequest["known"] {
  return (message) => {
    const request = decoded(declared, message);
    return request === undefined ? undefined : { clientId: request.clientId, key: key(request) };
  };
}

export class Router {
  readonly #bus: MessageBus;
  readonly #handlers: RequestHandlers;
  #subscriptions: BusSubscription[] = [];

  constructor(bus: MessageBus, handlers: RequestHandlers) {
    this.#bus = bus;
    this.#handlers = handlers;
  }

  /**
   * Subscribes to pings, and also to client requests and to publishes for `channels`, which are names or patterns. If
   * `channels` is `undefined`, the fail-over buffers receive those. Resolves when NATS has registered the
   * subscriptions.
   */
  async open(info: ServerInfo, channels: readonly string[] | undefined): Promise<void> {
    const { sessions, publisher } = this.#handlers;
    const handlers: [string, (message: Inbound) => void][] = [
      [pingSubject(info), (message) => sessions.ping(message)],
    ];
    if (channels !== undefined) {
      for (const { subject, handle } of clientRequests(this.#handlers, info)) handlers.push([subject, handle]);
      for (const pattern of channels) {
        handlers.push([`${info.publish}.${pattern}`, (message) => publisher.handle(message)]);
      }
    }
    this.#subscriptions = handlers.map(([subject, handler]) => this.#bus.subscribe(subject, handler));
    await this.#bus.flush();
  }

  /** Stops listening at once. */
  close(): void {
    for (const subscription of this.#subscriptions) subscription.unsubscribe();
    this.#subscriptions = [];
  }
}
