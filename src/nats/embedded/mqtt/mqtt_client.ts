/** An MQTT client from CONNECT to its close. It logs in like a NATS client, and then claims its session from the broker. */
import type { TroubleKind } from "../../../protocol/monitoring/device_troubles.ts";
import type { Connection } from "../../../ports/network.ts";
import {
  type ConnectPacket,
  type DisconnectPacket,
  encodeConnack,
  isFailure,
  type MqttMessage,
  type Packet,
  PacketType,
  PINGRESP,
  Reason,
  type Reply,
} from "../../../protocol/mqtt/mod.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { ClientHost } from "../clients/mod.ts";
import type { Admission } from "../security/mod.ts";
import { type BufferSizes, CLIENT_BUFFERS } from "../sessions/mod.ts";
import { BrokerRequests, type RequestOwner } from "./broker_requests.ts";
import { connackProperties, connectRefusal, keepAliveOf, sessionExpiryOf } from "./connect.ts";
import type { ConnectQueue } from "./connect_queue.ts";
import { Deliveries, pacedBytesOf } from "./deliveries.ts";
import type { Established } from "./established.ts";
import { Filters } from "./filters.ts";
import { type Logins, storedLoginOf } from "./logins.ts";
import { MqttTransport, NO_BROKER } from "./mqtt_transport.ts";
import { Publishes } from "./publishes.ts";
import { admitMessage, mayPublish, type Refusal } from "./rights.ts";
import type { Troubles } from "./troubles.ts";
import type { Uplink } from "./uplink.ts";

/** The unacknowledged deliveries have at most this size, and less if it would make the client a slow consumer. */
const WINDOW_BYTES = 4 * 1024 * 1024;
/** Many devices never send a larger packet. */
const BUFFERS: BufferSizes = { ...CLIENT_BUFFERS, first: 256 };
/** The longest wait for a turn at the broker. Most clients give up earlier, and another login would cost more. */
const QUEUE_TIMEOUT: Millis = 60_000;
const TAKEN_OVER = "another connection has the same client id";
const SHARED_ID = "several devices keep taking this client id from each other: give each its own";
const NO_USER_NAME: Refusal = { reason: Reason.notAuthorized, text: "use_username_as_clientid needs a user name" };

export type ClientPort = Established["port"] & {
  readonly uplink: Uplink;
  readonly logins: Logins;
  readonly connects: ConnectQueue;
  readonly troubles: Troubles;
  uniqueId(): string;
};

interface Handlers {
  readonly requests: BrokerRequests;
  readonly publishes: Publishes;
  readonly deliveries: Deliveries;
  readonly filters: Filters;
}

export class MqttClient extends MqttTransport implements RequestOwner {
  /** Whether the connection has arrived at the server's connection limit. */
  isSurplus = false;
  readonly #port: ClientPort;
  #handlers: Handlers | undefined;
  /** The subject of the will, while the user may publish it. */
  #willSubject: string | undefined;
  #endsWithConnection = false;
  /** Set while CONNECT waits for the broker. */
  #stopWaiting: (() => void) | undefined;

  constructor(id: number, connection: Connection, server: ClientHost, port: ClientPort) {
    super(id, connection, server, "", BUFFERS);
    this.#port = port;
  }

  told(event: Parameters<RequestOwner["told"]>[0]): void {
    if (this.closed || this.hasDisconnected) return;
    if (event.kind === "deliver") return this.#handlers?.deliveries.deliver(event);
    if (event.kind === "release") return this.#handlers?.deliveries.release(event.sequence, event.id);
    if (event.kind === "drain") return void this.#handlers?.deliveries.drain();
    const { reason, text = reason === Reason.takenOver ? TAKEN_OVER : "its session has ended" } = event;
    if (reason === Reason.takenOver && this.#troubled("shared_id", "")) this.server.log.warn(`${this} - ${SHARED_ID}`);
    // DISCONNECT has no code for an unavailable server.
    this.disconnect({ reason: this.isAccepted && reason === Reason.unavailable ? Reason.busy : reason, text });
  }

  override report(refusal: Refusal): void {
    const { reason, text, topic } = refusal;
    if (reason === Reason.tooLarge) this.#troubled("oversized", text, topic);
    else if (reason === Reason.notAuthorized && topic !== undefined && this.isAccepted) {
      this.#troubled("denied_publish", text, topic);
    }
    super.report(refusal);
  }

  override refuse(): void {
    if (!this.closed && this.connected) this.#troubled("refused_login", "");
    super.refuse();
  }

  brokerChanged(): void {
    if (!this.isAccepted) this.expectBroker();
  }

  stranded(): void {
    // A CONNECT has its own timeout.
    if (this.isAccepted) this.disconnect(NO_BROKER);
  }

  /** After a reload, the will and the shared subscriptions follow the new permissions. */
  override admit(admission: Admission): void {
    super.admit(this.#port.logins.restricted(admission, this.mqttClientId));
    this.#handlers?.filters.restrictGroups();
    this.#checkWill();
  }

  /** A user that is no longer admitted publishes nothing more. */
  override revoked(): void {
    if (this.isAccepted && this.#willSubject !== undefined) this.#revokeWill();
  }

  protected handle(packet: Packet): void {
    const handlers = this.#handlers;
    if (this.hasDisconnected) return;
    if (packet.type === PacketType.connect && !this.connected) return this.#connect(packet);
    if (packet.type === PacketType.connect || handlers === undefined) {
      return this.disconnect({ reason: Reason.protocolError, text: "CONNECT was sent twice" });
    }
    switch (packet.type) {
      case PacketType.publish:
        this.published(packet.payload.length);
        handlers.publishes.publish(packet);
        break;
      case PacketType.pubrel:
        handlers.publishes.release(packet.id);
        break;
      case PacketType.subscribe:
        this.acted();
        handlers.filters.subscribe(packet);
        break;
      case PacketType.unsubscribe:
        this.acted();
        handlers.filters.unsubscribe(packet);
        break;
      case PacketType.pingreq:
        return this.write(PINGRESP);
      case PacketType.disconnect:
        return this.#disconnected(packet, handlers.requests);
      default:
        return handlers.deliveries.acknowledged(packet);
    }
    const ready = this.closed ? undefined : handlers.requests.whenReady();
    if (ready !== undefined) this.waitFor(ready);
  }

  protected override left(reason: string): void {
    super.left(reason);
    this.#stopWaiting?.();
    this.#handlers?.deliveries.stop();
    this.#handlers?.requests.close(true);
    this.#port.connects.leave(this.account.name, this);
  }

  #connect(packet: ConnectPacket): void {
    this.maxPacketSize = packet.maxPacketSize;
    this.mqttClientId = packet.clientId || this.#port.uniqueId();
    Object.assign(this.request, { user: packet.user, password: packet.password, passwordBytes: packet.passwordBytes });
    this.introduced();
    if (this.isSurplus) return this.fail("maximum connections exceeded", "Maximum Connections Exceeded");
    const refusal = connectRefusal(packet, this.#port.options);
    if (refusal !== undefined) return this.disconnect(refusal);
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#stopWaiting = resolve;
    this.waitFor(promise);
    void this.logIn((admission) => {
      if (this.closed) return;
      if (admission === undefined) return this.refuse();
      if (this.#port.options.usesUserAsClientId === true) {
        if (admission.user === "") return this.disconnect(NO_USER_NAME);
        this.mqttClientId = admission.user;
      }
      this.enter(admission);
      if (!this.closed) this.#awaitTurn(packet, storedLoginOf(admission, this.connection));
    });
  }

  #awaitTurn(packet: ConnectPacket, login: string): void {
    if (!this.#port.connects.enter(this.account.name, this, () => this.#claimSession(packet, login))) return;
    this.expectBroker(QUEUE_TIMEOUT);
    this.#stopWaiting?.();
    this.heldInput = new Promise((resolve) => this.#stopWaiting = resolve);
  }

  #claimSession(packet: ConnectPacket, login: string): void {
    const port = this.#port;
    const { version, isBridge, maxPacketSize, topicAliasMaximum, takesReasonStrings, cleanStart } = packet;
    const will = this.#willOf(packet);
    if (will !== undefined && "reason" in will) return this.disconnect(will);
    this.#willSubject = will?.subject;
    this.#endsWithConnection = packet.sessionExpiry === 0;
    const requests = new BrokerRequests(port.uplink, this, {
      account: this.account.name,
      clientId: this.mqttClientId,
      token: port.uniqueId(),
      window: Math.min(packet.receiveMaximum, port.options.maxAckPending),
      windowBytes: Math.min(WINDOW_BYTES, this.server.limits.maxPending / 4),
      pacedBytes: pacedBytesOf(this),
      takesRefusals: version === 5 && packet.keepsOrder !== true,
      isBridge: packet.keepsOrder,
    });
    const terms = {
      version,
      isBridge,
      keepsOrder: packet.keepsOrder,
      maxPacketSize,
      topicAliasMaximum,
      takesReasonStrings,
    };
    const shared = { client: this, terms, requests, port };
    const [publishes, deliveries, filters] = [new Publishes(shared), new Deliveries(shared), new Filters(shared)];
    this.#handlers = { requests, publishes, deliveries, filters };
    this.expectBroker();
    const expiry = sessionExpiryOf(packet.sessionExpiry, port.options);
    const willDelay = packet.will?.delay ?? 0;
    requests.connect({ cleanStart, expiry, message: will, willDelay, login }, (reply) => this.#accepted(packet, reply));
  }

  #willOf({ will }: ConnectPacket): MqttMessage | Refusal | undefined {
    if (will === undefined) return undefined;
    const name = this.#port.names.ofTopic(will.topic);
    if (name === undefined) {
      return { reason: Reason.invalidTopic, text: "the will's topic is empty, has a wildcard, or is not UTF-8" };
    }
    const message = admitMessage(this, this.#port.names, name, will);
    if (!("reason" in message)) return message;
    // Mosquitto admits a client whose will its access file denies, or is below `$SYS`, like a bridge's default will.
    const isDeniedByFile = message.reason === Reason.notAuthorized && this.#port.options.accessFile !== undefined;
    return isDeniedByFile || name.subject.startsWith("$SYS.") ? void this.report(message) : message;
  }

  #accepted(packet: ConnectPacket, { reasons: [reason = Reason.success], text = "", filters }: Reply): void {
    if (isFailure(reason)) return this.disconnect({ reason, text });
    const { options } = this.#port;
    // Only a client without an id may be told one.
    const own = { clientId: packet.clientId || this.mqttClientId, maxPayload: this.limits.maxPayload };
    const properties = packet.version === 5 ? connackProperties(packet, options, own) : [];
    this.write(encodeConnack(packet.version, reason, filters !== undefined, properties));
    this.isAccepted = true;
    this.#stopWaiting?.();
    this.#stopWaiting = this.heldInput = undefined;
    if (this.#handlers !== undefined) this.#handlers.deliveries.isResumed = filters !== undefined;
    this.#handlers?.filters.resumed(filters ?? []);
    this.#checkWill();
    this.expectPackets(keepAliveOf(packet, options));
    this.server.clientAdmitted(this);
    this.#port.connects.leave(this.account.name, this);
  }

  /** The connection stays open until the broker has recorded the close, for a client that waits for that. */
  #disconnected({ reason, sessionExpiry }: DisconnectPacket, requests: BrokerRequests): void {
    if (this.#endsWithConnection && (sessionExpiry ?? 0) > 0) {
      const text = "DISCONNECT sets a session expiry, but CONNECT had none";
      return this.disconnect({ reason: Reason.protocolError, text });
    }
    this.hasDisconnected = true;
    const expiry = sessionExpiry === undefined ? undefined : sessionExpiryOf(sessionExpiry, this.#port.options);
    requests.close(reason !== Reason.success, expiry, () => this.close("Client Closed", true));
  }

  /** Returns whether the trouble is new. */
  #troubled(kind: TroubleKind, text: string, topic = ""): boolean {
    const isAdmitted = this.isAccepted && kind !== "refused_login";
    return this.#port.troubles.add({
      kind,
      text,
      topic,
      account: isAdmitted ? this.account.name : "",
      client: this.mqttClientId,
      user: isAdmitted ? this.user : this.request.user,
      host: this.connection.remote.host,
      isKnown: isAdmitted,
    });
  }

  /** Before CONNACK the broker would ignore the request. */
  #checkWill(): void {
    if (this.isAccepted && this.#willSubject !== undefined && !mayPublish(this, this.#willSubject)) this.#revokeWill();
  }

  #revokeWill(): void {
    this.#willSubject = undefined;
    this.#handlers?.requests.request({ kind: "revoke will" }, () => {});
  }
}
