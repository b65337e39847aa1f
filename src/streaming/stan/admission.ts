/**
 * Turns requests into operations or refusals. Admission validates a request and resolves everything that depends on
 * time, randomness or the store, so that every replica applies the operation with the same outcome. A request that
 * could not be decoded is `undefined`.
 */
import type {
  CloseRequest,
  ConnectRequest,
  Ping,
  SubscriptionRequest,
  UnsubscribeRequest,
} from "../../protocol/messages/client_messages.ts";
import { ofStream, Text } from "../../protocol/errors.ts";
import type { Connect, Disconnect, Subscribe, Unsubscribe } from "../../protocol/operations/operations.ts";
import { type Refusal, refused } from "../../protocol/operations/outcomes.ts";
import { isChannelName } from "../../protocol/subjects/subjects.ts";
import type { Sequence } from "../../protocol/units.ts";
import { isAccountChannel } from "../../protocol/jetstream/account_channels.ts";
import { refusalToCreate } from "../streams/mod.ts";
import { refusalOfMoved } from "./moved.ts";
import { startOf } from "./start_position.ts";
import { type Client, hasIndex, type State } from "../core/mod.ts";
import { refusalToAttach, refusalToEnd } from "./subscription_lifecycle.ts";
import { latin1 } from "../../protocol/bytes/bytes.ts";

const CLIENT_ID = /^[a-zA-Z0-9_-]+$/;
/** The shortest ack wait that a client may ask for, in seconds; {@link Text.invalidAckWait} names it. */
const ACK_WAIT_MIN = 1;

/**
 * Validates a connect request. The caller checks whether the id is free: it must probe a client that is registered
 * under the id, and may commit the operation with `replace` only if that client does not reply.
 */
export function admitConnect(request: ConnectRequest | undefined): Connect | Refusal {
  if (request === undefined || request.heartbeatInbox === "") return refused(Text.invalidConnectRequest);
  if (!CLIENT_ID.test(request.clientId)) return refused(Text.invalidClientId);
  const { clientId, heartbeatInbox, connId, protocol, pingInterval, pingMaxOut } = request;
  return { kind: "connect", clientId, heartbeatInbox, connId, protocol, pingInterval, pingMaxOut, replace: false };
}

/** What a subscribe request depends on besides the state. */
export interface SubscribeContext {
  /** The first sequence in the channel's store; 0 when nothing was ever stored, or it does not exist. */
  readonly first: Sequence;
  /** The sequence found for {@link startTime}. It is ignored if the request has no start time. */
  readonly sequenceAtTime: Sequence;
  /** A fresh inbox for acks. */
  readonly ackInbox: string;
  /** Option `replace_durable`. */
  readonly replaceDurable: boolean;
}

/** The checks of a subscribe request that need no state. `undefined` when it passes. */
function refusalOfField(request: SubscriptionRequest): Refusal | undefined {
  if (request.clientId === "") return refused(Text.clientIdMissing);
  if (request.ackWaitInSecs < ACK_WAIT_MIN) return refused(Text.invalidAckWait);
  if (request.maxInFlight < 1) return refused(Text.invalidMaxInFlight);
  if (request.startPosition < 0 || request.startPosition > 4) return refused(Text.invalidStartPosition);
  return isChannelName(request.subject) && !isAccountChannel(request.subject)
    ? undefined
    : refused(Text.invalidSubject);
}

/**
 * Validates a subscribe request. The order of the checks decides which error the client gets. The caller must commit
 * `create channel` first, in the same batch; that operation is a no-op if the channel exists.
 */
export function admitSubscribe(
  state: State,
  request: SubscriptionRequest | undefined,
  context: SubscribeContext,
): Subscribe | Refusal {
  if (request === undefined) return refused(Text.invalidSubscribeRequest);
  const problem = refusalOfField(request);
  if (problem !== undefined) return problem;
  const { clientId, subject: channel, queueGroup, inbox, maxInFlight, ackWaitInSecs, durableName } = request;
  if (!state.clients.has(clientId)) return refused(Text.unknownClientId);
  const refusal = refusalToCreate(state, channel);
  if (refusal !== undefined) return refusal;
  if (queueGroup !== "" && durableName.includes(":")) return refused(Text.durableNameWithColon);
  const subscribe: Subscribe = {
    kind: "subscribe",
    clientId,
    channel,
    queueGroup,
    inbox,
    ackInbox: context.ackInbox,
    maxInFlight,
    ackWaitInSecs,
    durableName,
    start: startOf(request, context.first, context.sequenceAtTime),
    replaceDurable: context.replaceDurable,
  };
  const existing = state.channels.get(channel);
  if (existing === undefined) return subscribe;
  if (hasIndex(existing)) return refused(ofStream(existing.stream.config.name));
  return refusalOfMoved(existing, subscribe) ?? refusalToAttach(existing, subscribe) ?? subscribe;
}

/** Checks an unsubscribe (`remove`) or sub close request. */
export function admitUnsubscribe(
  state: State,
  request: UnsubscribeRequest | undefined,
  remove: boolean,
): Unsubscribe | Refusal {
  if (request === undefined) return refused(Text.invalidUnsubscribeRequest);
  const { clientId, subject: channel, inbox } = request;
  if (isAccountChannel(channel)) return refused(Text.unknownChannel);
  const subscription = refusalToEnd(state, { clientId, channel, inbox });
  if ("kind" in subscription) return subscription;
  return { kind: "unsubscribe", clientId, channel, inbox, remove };
}

/** Checks a close request. */
export function admitClose(state: State, request: CloseRequest | undefined): Disconnect | Refusal {
  if (request === undefined) return refused(Text.invalidCloseRequest);
  const { clientId } = request;
  return state.clients.has(clientId) ? { kind: "disconnect", clientId } : refused(Text.unknownClientId);
}

/** Finds the client that sent a ping. The caller drops empty and undecodable pings without a reply. */
export function admitPing(state: State, request: Ping): { readonly kind: "known"; readonly client: Client } | Refusal {
  const client = state.clientsByConnId.get(latin1(request.connId));
  return client === undefined ? refused(Text.unknownConnection) : { kind: "known", client };
}
