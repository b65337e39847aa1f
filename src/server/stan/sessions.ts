/** Handles client sessions: connect with its check for a duplicate client id, ping, heartbeat and close. */
import type { Clock } from "../../ports/clock.ts";
import { type Journal, mayYetCommit, NotCommitted } from "../../ports/journal.ts";
import type { LimitedLog } from "../../ports/limited_log.ts";
import type { Log } from "../../ports/log.ts";
import type { Inbound, MessageBus } from "../../ports/message_bus.ts";
import {
  CloseRequest,
  CloseResponse,
  ConnectRequest,
  ConnectResponse,
  Ping,
  PingResponse,
} from "../../protocol/messages/client_messages.ts";
import { Text } from "../../protocol/errors.ts";
import { latin1 } from "../../protocol/bytes/bytes.ts";
import type { Connect, Operation } from "../../protocol/operations/operations.ts";
import { isRefusal, type Outcome } from "../../protocol/operations/outcomes.ts";
import type { ServerInfo } from "../../protocol/messages/stored_records.ts";
import { pingSubject } from "../../protocol/subjects/subjects.ts";
import type { Millis } from "../../protocol/units.ts";
import { admitClose, admitConnect, admitPing, type Client, type Machine } from "../../streaming/mod.ts";
import type { Outbound } from "../replica/mod.ts";
import {
  decoded,
  earlyRequestKey,
  type EarlyRequests,
  type Publisher,
  refusedClose,
  refusedConnect,
  replyTo,
} from "../publish/mod.ts";
import { required } from "../../protocol/assert.ts";

/** How long the existing client with the same id may take to reply. In a cluster it may be behind a distant node. */
const DUPLICATE_CHECK_TIMEOUT = { standalone: 500, cluster: 1_000 } satisfies Record<string, Millis>;
const EMPTY = new Uint8Array(0);

/** Why a request failed: the text for the client, or `elsewhere` if the next leader has the request and will reply. */
type Failure = { readonly text: string } | "elsewhere";

export interface SessionDependencies {
  readonly machine: Machine;
  readonly journal: Journal;
  readonly publisher: Publisher;
  readonly outbound: Outbound;
  /** Whether followers buffer the requests, so that the next leader can replay them. */
  readonly clustered: boolean;
  readonly bus: MessageBus;
  readonly clock: Clock;
  readonly log: Log;
  readonly refusals: LimitedLog;
  readonly info: () => ServerInfo;
  readonly heartbeatTimeout: Millis;
  /** Set with partitioning. */
  readonly earlyRequests: EarlyRequests | undefined;
}

export class Sessions {
  readonly #deps: SessionDependencies;
  /** The ids with a connect in flight. Further connects for them are refused at once. */
  readonly #connecting = new Set<string>();
  readonly #evicting = new Set<string>();

  constructor(deps: SessionDependencies) {
    this.#deps = deps;
  }

  connect(message: Inbound): void {
    const reply = replyTo(message);
    const request = decoded(ConnectRequest, message);
    const respond = (response: Partial<ConnectResponse>) =>
      this.#deps.outbound.sendReply(reply, ConnectResponse.encode(response));
    const admitted = admitConnect(request);
    if (isRefusal(admitted)) return this.#refused(reply, request, admitted.text);
    const { clientId } = admitted;
    if (this.#connecting.has(clientId)) return this.#refused(reply, request, Text.clientIdRegistered);
    this.#connecting.add(clientId);
    this.#register(admitted)
      .then((failure) => {
        if (failure === undefined) respond(this.#welcome(required(request, "the admitted request")));
        else if (failure !== "elsewhere") this.#refused(reply, request, failure.text);
      })
      .finally(() => this.#connecting.delete(clientId));
  }

  /**
   * Repeats the reply to an executed connect, which an earlier leader may not have sent, unless the client has left.
   */
  connectedBefore(message: Inbound): void {
    const request = decoded(ConnectRequest, message);
    const client = this.#deps.machine.state.clients.get(request?.clientId ?? "");
    if (request === undefined || client?.heartbeatInbox !== request.heartbeatInbox) return;
    this.#deps.outbound.sendReply(replyTo(message), ConnectResponse.encode(this.#welcome(request)));
  }

  ping(message: Inbound): void {
    const reply = replyTo(message);
    if (message.payloadEnd === message.payloadStart || reply === undefined) return;
    const request = decoded(Ping, message);
    if (request === undefined) return;
    // The ping is queued, because a client that lost pings with the old leader should not lose another.
    this.#deps.outbound.replyWhenLeased(() => this.#replyToPing(request, reply));
  }

  #replyToPing(request: Ping, reply: Uint8Array): void {
    const { machine, outbound, clock } = this.#deps;
    const pinging = admitPing(machine.state, request);
    if (pinging.kind === "refused") {
      return this.#deps.outbound.sendReply(reply, PingResponse.encode({ error: pinging.text }));
    }
    machine.pinged(pinging.client, clock.now());
    outbound.perform(machine.takeEffects());
    this.#deps.outbound.sendReply(reply, EMPTY);
  }

  close(message: Inbound): void {
    const reply = replyTo(message);
    const request = decoded(CloseRequest, message);
    const admitted = admitClose(this.#deps.machine.state, request);
    if (isRefusal(admitted)) {
      return this.#deps.outbound.replyWhenLeased(() => {
        this.#deps.refusals.error(() => refusedClose(request, this.#deps.info().close));
        this.#refuse(reply, CloseResponse.encode({ error: admitted.text }));
      });
    }
    this.#disconnect(admitted.clientId).then((failure) => {
      if (failure === "elsewhere") return;
      if (failure === undefined) this.#deps.outbound.sendReply(reply, EMPTY);
      else this.#refuse(reply, CloseResponse.encode({ error: failure.text }));
    });
  }

  /** Repeats the reply to an executed close, which an earlier leader may not have sent. */
  closedBefore(message: Inbound): void {
    this.#deps.outbound.sendReply(replyTo(message), EMPTY);
  }

  /** Sends a heartbeat to a client as soon as this server holds the lease, and passes the result to the machine. */
  heartbeat(clientId: string): void {
    const client = this.#deps.machine.state.clients.get(clientId);
    if (client !== undefined) this.#deps.outbound.whenLeased(() => void this.#askHeartbeat(client));
  }

  async #askHeartbeat(client: Client): Promise<void> {
    const { machine, outbound, bus, clock, heartbeatTimeout } = this.#deps;
    const isCurrent = () => outbound.leading && machine.state.clients.get(client.id) === client;
    if (!isCurrent()) return;
    const result = await bus.request(client.heartbeatInbox, EMPTY, heartbeatTimeout);
    if (!isCurrent()) return;
    const replied = result.kind === "reply";
    // A missed heartbeat does not count while this server lacks the lease.
    if (!replied && !outbound.holdsLease) return this.heartbeat(client.id);
    machine.heartbeat(client.id, replied, clock.now());
    outbound.perform(machine.takeEffects());
  }

  /** Closes a client that missed too many heartbeats, as if it had asked for it. */
  evict(clientId: string): void {
    if (this.#evicting.has(clientId)) return;
    this.#evicting.add(clientId);
    const heartbeatInbox = this.#deps.machine.state.clients.get(clientId)?.heartbeatInbox ?? "";
    this.#deps.clock.soon(() => {
      this.#disconnect(clientId, heartbeatInbox).finally(() => this.#evicting.delete(clientId));
    });
  }

  /** Registers the client, replacing an unresponsive one with the same id. Returns the failure, if any. */
  async #register(admitted: Connect): Promise<Failure | undefined> {
    const { machine, outbound, bus, earlyRequests } = this.#deps;
    const old = machine.state.clients.get(admitted.clientId);
    if (old !== undefined) {
      const { leaderEpoch } = outbound;
      const timeout = DUPLICATE_CHECK_TIMEOUT[this.#deps.clustered ? "cluster" : "standalone"];
      const result = await bus.request(old.heartbeatInbox, EMPTY, timeout);
      // Another leader has replayed this request, which must not close the connection that it created there.
      if (outbound.leaderEpoch !== leaderEpoch) return "elsewhere";
      if (result.kind === "reply") return { text: Text.clientIdRegistered };
      // The same connection retried after a lost reply. Replacing it would drop the subscriptions it has made since.
      if (isSameConnection(machine.state.clients.get(admitted.clientId), admitted)) return undefined;
    }
    const failure = await this.#commit({ ...admitted, replace: old !== undefined });
    if (failure === undefined) {
      const { connId, clientId } = admitted;
      earlyRequests?.arrived(earlyRequestKey("", clientId), earlyRequestKey(latin1(connId), ""));
    }
    return failure;
  }

  /** Refuses only while holding the lease, because another leader may have newer state. */
  #refused(reply: Uint8Array | undefined, request: ConnectRequest | undefined, error: string): void {
    const { outbound, log, refusals } = this.#deps;
    outbound.replyWhenLeased(() => {
      // The registered client may be the same one, retrying after a lost reply.
      if (error !== Text.clientIdRegistered) refusals.error(() => refusedConnect(request, error));
      else if (log.debugging) log.debug(`[Client:${request?.clientId}] Connect failed; already connected`);
      this.#refuse(reply, ConnectResponse.encode({ error }));
    });
  }

  /** A non-empty `heartbeatInbox` restricts the disconnect to the connection with that inbox. */
  #disconnect(clientId: string, heartbeatInbox = ""): Promise<Failure | undefined> {
    this.#deps.journal.flushReports();
    return this.#commit({ kind: "disconnect", clientId, heartbeatInbox });
  }

  /** A disconnect is committed after the client's last publishes. A connecting client has sent none. */
  async #commit(operation: Operation): Promise<Failure | undefined> {
    const { journal, publisher } = this.#deps;
    if (operation.kind === "disconnect") publisher.flushClient(operation.clientId);
    try {
      const outcome: Outcome = (await journal.commit([operation]))[0]!;
      return isRefusal(outcome) ? { text: outcome.text } : undefined;
    } catch (error) {
      if (!(error instanceof NotCommitted)) throw error;
      return mayYetCommit(error) ? "elsewhere" : { text: error.message };
    } finally {
      publisher.clientsChanged();
    }
  }

  /** Sends a refusal once no later leader can replay the request. */
  #refuse(reply: Uint8Array | undefined, response: Uint8Array): void {
    const { publisher, outbound } = this.#deps;
    publisher.replies.refuse(reply, () => outbound.sendReply(reply, response));
  }

  #welcome(request: ConnectRequest): Partial<ConnectResponse> {
    const info = this.#deps.info();
    const response: Partial<ConnectResponse> = {
      pubPrefix: info.publish,
      subRequests: info.subscribe,
      unsubRequests: info.unsubscribe,
      closeRequests: info.close,
      subCloseRequests: info.subClose,
      protocol: 1,
    };
    if (request.protocol < 1) return response;
    const { pingInterval, pingMaxOut } = request;
    return { ...response, pingRequests: pingSubject(info), pingInterval, pingMaxOut };
  }
}

/** Connections without a connection id cannot be told apart. */
function isSameConnection(client: Client | undefined, { connId, heartbeatInbox }: Connect): boolean {
  return client !== undefined && connId.length > 0 && client.heartbeatInbox === heartbeatInbox &&
    latin1(client.connId) === latin1(connId);
}
