/** One connection of a bridge, from CONNECT to its end. While it is accepted, it is the peer of the bridge's session. */
import type { BridgeProblem } from "../../../ports/mqtt_bridges.ts";
import type { Connection } from "../../../ports/network.ts";
import { BRIDGE_WINDOW_MAX, type BridgeSettings, loopWithoutMqtt5 } from "../../../protocol/bridge_settings.ts";
import {
  type BrokerEvent,
  type Connack,
  encodeConnect,
  encodeSubscribe,
  encodeUnsubscribe,
  isFailure,
  NEVER_EXPIRES,
  PacketType,
  Reason,
  type ServerPacket,
  type Verdict,
  verdictText,
} from "../../../protocol/mqtt/mod.ts";
import type { Awaitable, Millis } from "../../../protocol/units.ts";
import { Peer } from "../session.ts";
import { type BridgeContext, type Obstacle, shownTopic, type Terms } from "./context.ts";
import { Receiver } from "./receiver.ts";
import { Sender, type SendState } from "./sender.ts";
import { isInStep, StaleIds } from "./stale_ids.ts";
import { offlineStatus, StatusSender } from "./status_sender.ts";
import { Wire, type WireOwner } from "./wire.ts";

const CONNACK_TIMEOUT: Millis = 30_000;
/** A refused subscription is asked for again after this time. */
const SUBSCRIBE_RETRY: Millis = 30_000;
/** A remote repeats its unacknowledged messages within this time after CONNECT. */
const REPEAT_TIMEOUT: Millis = 60_000;
const WINDOW_BYTES = 2 * 1024 * 1024;
/** MQTT 3.1.1 announces no limit, and Mosquitto by default drops the messages with QoS 2 beyond this one. */
const OLD_WINDOW = 20;
const CHECK_REMOTE = 'Check the line, the remote broker, and "url" of the bridge.';

/** What a line leaves to the next. */
export interface LineState {
  readonly sending: SendState;
  readonly receiving: Obstacle;
  /** Whether the remote is known to have the subscriptions, if it still has the session. */
  isSubscribed: boolean;
  /** How far {@link StaleIds} has come. */
  freed: number;
}

export interface LineEnd extends BridgeProblem {
  /** `repeat`: the bridge has closed it, to get a refused message again. `version`: the remote lacks MQTT 5. */
  readonly kind?: "repeat" | "version";
}

export class Line implements WireOwner {
  /** Set by CONNACK. */
  terms: Terms | undefined;
  readonly #context: BridgeContext;
  readonly #state: LineState;
  readonly #version: 4 | 5;
  readonly #wire: Wire;
  readonly #onAccepted: (terms: Terms) => void;
  readonly #began: Millis;
  readonly #wasSubscribed: boolean;
  #peer: Peer | undefined;
  #sender: Sender | undefined;
  #receiver: Receiver | undefined;
  #status: StatusSender | undefined;
  #staleIds: StaleIds | undefined;
  #end: LineEnd | undefined;
  #farewell: Verdict | undefined;
  /** The remote filters whose SUBSCRIBE or UNSUBSCRIBE has no reply yet, by packet identifier. */
  readonly #requested = new Map<number, string>();
  /** By remote filter. */
  readonly #refused = new Map<string, Verdict>();
  #subscribedAt: Millis = 0;

  constructor(
    context: BridgeContext,
    state: LineState,
    { connection, version }: { readonly connection: Connection; readonly version: 4 | 5 },
    onAccepted: (terms: Terms) => void,
  ) {
    const { clock, host } = context.parts;
    this.#context = context;
    this.#state = state;
    this.#version = version;
    this.#wire = new Wire(connection, clock, version, host.maxPacketSize);
    this.#onAccepted = onAccepted;
    this.#began = clock.now();
    // If the CONNACK is lost, the next one cannot tell whether this CONNECT has begun a new session.
    this.#wasSubscribed = state.isSubscribed;
    state.isSubscribed = false;
  }

  get awaitedBytes(): number {
    return this.#sender?.awaitedBytes || this.#requested.size || Number(this.#staleIds?.isAwaiting ?? 0);
  }

  get obstacles(): BridgeProblem[] {
    const ofStatus = this.#status?.problem;
    return [...this.#refused].map(([filter, verdict]) => ({
      cause: `The remote refuses its subscription to ${shownTopic(filter)}: ${verdictText(verdict)}.`,
      remedy: "Let the bridge's user subscribe to that filter at the remote.",
    })).concat(ofStatus ?? [], this.#staleIds?.problem ?? []);
  }

  /** Resolves when the connection has ended. */
  async run(): Promise<LineEnd> {
    const { settings, parts, sessions, session } = this.#context;
    const limits = { receiveMaximum: BRIDGE_WINDOW_MAX, maxPacketSize: parts.host.maxPacketSize };
    const will = settings.status === undefined
      ? undefined
      : { topic: settings.status, payload: offlineStatus(this.#context) };
    this.#wire.send(
      encodeConnect(this.#version, { ...settings, ...limits, will, keepAlive: settings.keepAlive / 1_000 }),
    );
    const { cause, isByRemote } = await this.#wire.run(this);
    if (isByRemote) this.#sender?.endedByRemote(this.#farewell);
    // The acks that have arrived are earlier tasks.
    parts.schedule(() => {
      if (this.#peer === undefined || session.peer !== this.#peer) return;
      sessions.bindBridge(session, undefined);
      session.limit?.rewind();
    });
    const hint = this.terms === undefined && this.#version === 5 && settings.version === undefined
      ? ' If the remote has no MQTT 5, set "protocol" to "3.1.1".'
      : "";
    return this.#end ?? { cause, remedy: CHECK_REMOTE + hint };
  }

  close(end: LineEnd): void {
    this.#end ??= end;
    this.#wire.close(end.cause, this.#farewell !== undefined);
  }

  /** Called about once a second. */
  maintain(): void {
    const now = this.#context.parts.clock.now();
    if (this.terms === undefined) {
      if (now - this.#began < CONNACK_TIMEOUT) return;
      return this.#wire.close(`the remote has sent no CONNACK within ${CONNACK_TIMEOUT / 1_000} s`);
    }
    if (this.#receiver?.wantsRepetition === true) return this.close({ kind: "repeat", cause: "", remedy: "" });
    // The refused message may have expired at the remote.
    if (this.#receiver?.isRefusing === false && now - this.#began > REPEAT_TIMEOUT) this.#state.receiving.clear();
    this.#wire.maintain(this);
    this.#sender?.maintain();
    // A remote that holds identifiers may have no room for the status.
    (this.#staleIds ?? this.#status)?.maintain();
    if (this.#refused.size > 0 && this.#requested.size === 0 && now - this.#subscribedAt >= SUBSCRIBE_RETRY) {
      this.#subscribe([...this.#refused.keys()], []);
    }
  }

  received(packet: ServerPacket): Awaitable<void> {
    if (packet.type === PacketType.connack && this.terms === undefined) return this.#answered(packet);
    if (packet.type === PacketType.disconnect) return this.#disconnected(packet);
    const [sender, receiver] = [this.#sender, this.#receiver];
    if (packet.type === PacketType.connack || sender === undefined || receiver === undefined) {
      return this.#wire.close(`the remote has sent an unexpected packet of type ${packet.type}`);
    }
    switch (packet.type) {
      case PacketType.publish:
        return receiver.publish(packet);
      case PacketType.pubrel:
        return receiver.release(packet.id);
      case PacketType.pingresp:
        return sender.ponged();
      case PacketType.suback:
      case PacketType.unsuback:
        return this.#subscribed(packet);
      default:
        if (packet.type === PacketType.pubcomp) this.#staleIds?.completed(packet.id);
        if (packet.type === PacketType.puback && packet.id === this.#status?.id) {
          return this.#status.acknowledged(packet);
        }
        return sender.acknowledged(packet);
    }
  }

  oversized(size: number): void {
    this.#receiver?.oversized(size);
  }

  #disconnected(verdict: Verdict): void {
    this.#farewell = verdict;
    this.close({
      cause: `the remote has closed the connection: ${verdictText(verdict)}`,
      remedy: verdict.reason === Reason.takenOver
        ? 'Another client uses its client id: give each host its own "client_id".'
        : "Read the log of the remote broker.",
    });
  }

  /**
   * A deposed leader would repeat what its successor has completed. If this server still leads after the CONNACK, a
   * successor's CONNECT comes later, and ends this connection.
   */
  async #answered(connack: Connack): Promise<void> {
    const { settings, parts: { log } } = this.#context;
    const refusal = refusalOf(connack, settings, this.#version);
    if (isFailure(connack.reason)) this.#state.isSubscribed = this.#wasSubscribed;
    if (refusal !== undefined) return this.close(refusal);
    await new Promise<void>((resolve) => log.afterQuorum(resolve, this));
    if (!this.#wire.isClosed) this.#accepted(connack);
  }

  #accepted(connack: Connack): void {
    const { settings, parts, sessions, session, warn } = this.#context;
    const terms = this.terms = termsOf(connack, settings, this.#version);
    this.#wire.keepAlive = connack.keepAlive ? 1_000 * connack.keepAlive : settings.keepAlive;
    this.#onAccepted(terms);
    if ((connack.sessionExpiry ?? NEVER_EXPIRES) < NEVER_EXPIRES) {
      warn(`the remote keeps its session for only ${connack.sessionExpiry} s without a connection`);
    }
    const link = { node: "", backlog: 0, send: (event: BrokerEvent) => this.#told(event) };
    const peer = this.#peer = new Peer(link, 0, {
      ...{ account: parts.account, clientId: session.record.clientId, token: parts.host.uniqueId() },
      ...{ window: 0, windowBytes: WINDOW_BYTES, takesRefusals: false, isBridge: true },
    }, parts.traffic);
    const isStale = terms.qos === 2 && !isInStep(this.#context);
    const sender = this.#sender = new Sender(this.#context, this.#state.sending, terms, this.#wire, peer, isStale);
    const receiver = this.#receiver = new Receiver(this.#context, this.#state.receiving, terms, this.#wire, peer);
    parts.schedule(() => this.#wire.isClosed ? undefined : sessions.bindBridge(session, peer));
    if (settings.status !== undefined) {
      const line = { terms, wire: this.#wire, unusedId: () => this.#unusedId() };
      this.#status = new StatusSender(this.#context, settings.status, line);
    }
    if (!terms.isPresent || isStale) receiver.forgetReceipts();
    if (isStale) {
      this.#staleIds = new StaleIds(this.#context, { terms, wire: this.#wire, progress: this.#state }, () => {
        this.#staleIds = undefined;
        sender.resume();
      });
    }
    // With MQTT 3.1.1 each SUBSCRIBE makes the remote send its retained messages again.
    if (terms.isPresent && this.#wasSubscribed && terms.version === 4) return void (this.#state.isSubscribed = true);
    const wanted = this.#remoteFilters;
    const unwanted = session.record.bridge?.filters.filter((each) => !wanted.includes(each)) ?? [];
    receiver.afterCommit(() => this.#subscribe(wanted, unwanted));
  }

  get #remoteFilters(): string[] {
    const { prefix, inbound } = this.#context.settings;
    return inbound.map((each) => prefix + each);
  }

  /** One filter per packet, because some brokers limit their number. */
  #subscribe(wanted: readonly string[], unwanted: readonly string[]): void {
    this.#subscribedAt = this.#context.parts.clock.now();
    for (const [i, filter] of [...unwanted, ...wanted].entries()) {
      const id = this.#unusedId();
      this.#requested.set(id, filter);
      this.#wire.send(
        i < unwanted.length
          ? encodeUnsubscribe(this.#version, id, filter)
          : encodeSubscribe(this.#version, id, filter, this.terms?.qos ?? 1),
      );
    }
  }

  #unusedId(): number {
    return this.#sender?.unusedId({ has: (id) => this.#requested.has(id) || id === this.#status?.id }) ?? 1;
  }

  #subscribed(reply: Verdict & { readonly type: number; readonly id: number }): void {
    const { parts, sessions, session, warn } = this.#context;
    const filter = this.#requested.get(reply.id);
    if (filter === undefined) return;
    this.#requested.delete(reply.id);
    if (reply.type === PacketType.suback && isFailure(reply.reason)) {
      if (!this.#refused.has(filter)) {
        warn(`the remote refuses the filter ${shownTopic(filter)}: ${verdictText(reply)}`);
      }
      this.#refused.set(filter, reply);
    } else this.#refused.delete(filter);
    if (this.#requested.size > 0) return;
    this.#state.isSubscribed = this.#refused.size === 0;
    const filters = this.#remoteFilters;
    parts.schedule(() => {
      const isStale = session.record.bridge?.filters.length !== filters.length;
      if (isStale && parts.log.isWritable && !this.#wire.isClosed) {
        sessions.saveBridge(session.record.clientId, { ...session.record.bridge, filters });
      }
    });
  }

  #told(event: BrokerEvent): void {
    if (this.#wire.isClosed) return;
    if (event.kind === "deliver") this.#sender?.deliver(event);
    else if (event.kind === "release") this.#sender?.release(event.sequence, event.id);
    else if (event.kind === "reply") this.#receiver?.replied(event);
  }
}

function refusalOf(connack: Connack, settings: BridgeSettings, version: 4 | 5): LineEnd | undefined {
  const { reason, maxQos } = connack;
  if (isFailure(reason)) {
    const cause = `the remote refuses the connection: ${verdictText(connack)}`;
    if (reason === Reason.unsupportedVersion) return { kind: "version", cause, remedy: 'Change "protocol".' };
    const isLogin = reason >= Reason.invalidClientId && reason <= Reason.notAuthorized;
    return { cause, remedy: isLogin ? 'Check "user", "password", "client_id" and "tls" of the bridge.' : CHECK_REMOTE };
  }
  if (maxQos === 0) return { cause: "the remote acknowledges no message", remedy: "Allow QoS 1 at the remote." };
  const loop = version === 4 ? loopWithoutMqtt5(settings) : undefined;
  return loop === undefined ? undefined : { cause: loop, remedy: 'Change "in" or "out" of the bridge, and reload.' };
}

function termsOf(connack: Connack, settings: BridgeSettings, version: 4 | 5): Terms {
  const { isPresent, hasRetain, maxQos } = connack;
  const highest = version === 4 ? settings.qos ?? 1 : maxQos === 2 ? 2 : 1;
  const hasSpareSlot = settings.status !== undefined && connack.receiveMaximum > 1;
  const receiveMaximum = connack.receiveMaximum - Number(hasSpareSlot);
  return {
    ...{ version, isPresent, hasRetain, hasSpareSlot },
    qos: settings.qos === 1 ? 1 : highest,
    window: Math.min(receiveMaximum, settings.maxInFlight ?? (version === 4 ? OLD_WINDOW : BRIDGE_WINDOW_MAX)),
    maxPacketSize: Math.min(connack.maxPacketSize, settings.maxPacketSize ?? Infinity),
    mayHoldIds: isPresent && highest === 2,
  };
}
