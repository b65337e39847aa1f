/** MQTT on a client connection: framing, the keep-alive, and how an error reaches the client. */
import { NODE_TIMEOUT } from "../../../ports/mqtt.ts";
import { hostPort } from "../../../protocol/addresses.ts";
import {
  BadPacket,
  decodePacket,
  encodeConnack,
  encodeDisconnect,
  type OutgoingPublish,
  type Packet,
  packetLength,
  PacketType,
  Property,
  Reason,
  type Version,
} from "../../../protocol/mqtt/mod.ts";
import type { Millis } from "../../../protocol/units.ts";
import { Client } from "../clients/mod.ts";
import { Deadline, type DeadlineOwner } from "./deadline.ts";
import type { Refusal } from "./rights.ts";
import { payloadRemedyOf } from "./rights.ts";

/** The time for CONNECT on a port without users, where the authentication timeout would be too short for slow links. */
const CONNECT_TIMEOUT: Millis = 10_000;
const LINGER_TIME: Millis = 1_000;

export const NO_BROKER: Refusal = {
  reason: Reason.busy,
  text: 'no MQTT broker replies: run "doctor". A cluster needs a leader, routes between its nodes, and "mqtt" on each',
};

/** These conditions pass, so they only close: MQTT.js gives up at a refusal, and mosquitto_sub at a DISCONNECT. */
const PASSING: ReadonlySet<number> = new Set([Reason.busy, Reason.shuttingDown]);

/** The reason codes for the close reasons that all clients share. Any other is a matter of authorization. */
const SHARED_REASONS: ReadonlyMap<string, number> = new Map([
  ["Authentication Timeout", Reason.busy],
  ["Maximum Connections Exceeded", Reason.busy],
  ["Maximum Account Connections Exceeded", Reason.busy],
  ["Maximum Subscriptions Exceeded", Reason.quotaExceeded],
]);

/** What monitoring shows for a reason code. Any other is a protocol violation. */
const CLOSE_REASONS: ReadonlyMap<number, string> = new Map([
  [Reason.notAuthorized, "Authorization Violation"],
  [Reason.unavailable, "Broker Unavailable"],
  [Reason.busy, "Broker Unavailable"],
  [Reason.keepAliveTimeout, "Stale Connection"],
  [Reason.takenOver, "Duplicate Client ID"],
  [Reason.tooLarge, "Maximum Message Payload Exceeded"],
  [Reason.quotaExceeded, "Quota Exceeded"],
  [Reason.implementationSpecific, "Message Refused"],
  [Reason.administrativeAction, "Session Ended"],
]);

export abstract class MqttTransport extends Client implements DeadlineOwner {
  /** `undefined` until a CONNECT has named one. */
  protected version: Version | undefined;
  protected isAccepted = false;
  /** The client has sent DISCONNECT. A close without a reason then confirms that its will is cancelled. */
  protected hasDisconnected = false;
  /** The largest packet that the client takes. */
  protected maxPacketSize = Infinity;
  /** While set, the connection is read only to notice its close. Input waits for the promise. */
  protected heldInput: Promise<void> | undefined;
  #wanted = 0;
  #isParsing = false;
  /** For CONNECT, then for the broker's reply, and then for each next packet. */
  readonly #deadline = new Deadline(this.server.clock, this);
  /** The longest time without input; 0 without a keep-alive. */
  #silenceMax: Millis = 0;

  /** Handles one packet. Its byte arrays are views of the read buffer. */
  protected abstract handle(packet: Packet): void;

  override get type(): "mqtt" {
    return "mqtt";
  }

  override run(): Promise<void> {
    const { clientPorts, log } = this.server;
    if (log.debugging) log.debug(`${this} - Client connection created`);
    const timeout = clientPorts.authTimeoutOf(this);
    this.#expectWithin(clientPorts.hasUsers(this) ? timeout : Math.max(timeout, CONNECT_TIMEOUT));
    return this.serve();
  }

  overdue(): void {
    if (!this.connected) this.fail("Authentication Timeout", "Authentication Timeout");
    else if (!this.isAccepted) this.disconnect(NO_BROKER);
    // The client is not to blame while the server does not read.
    else if (this.isWaiting) this.#expectWithin(this.#silenceMax);
    else this.disconnect({ reason: Reason.keepAliveTimeout, text: `no packet for ${this.#silenceMax / 1_000} s` });
  }

  disconnect(refusal: Refusal): void {
    if (this.closed) return;
    const { reason, text } = refusal;
    const closeReason = CLOSE_REASONS.get(reason) ?? "Protocol Violation";
    if (reason === Reason.takenOver || reason === Reason.keepAliveTimeout) this.server.log.debug(`${this} - ${text}`);
    else this.report(refusal);
    this.#tell(reason, text);
    super.close(closeReason, true);
  }

  report({ text }: Refusal): void {
    this.server.violations.refusal(text, () => `${this} - ${text}`);
  }

  override fail(text: string, reason: string, logged = text): void {
    if (this.closed) return;
    this.logFailure(reason, logged);
    this.#tell(SHARED_REASONS.get(reason) ?? Reason.notAuthorized, text);
    super.close(reason, true);
  }

  override dismiss(reason: string, why: string): void {
    if (this.closed) return;
    this.#tell(Reason.notAuthorized, why);
    super.close(reason, true);
  }

  override close(reason: string, flush = false): void {
    if (reason === "Server Shutdown" && !this.closed) {
      this.#tell(Reason.shuttingDown, "the server shuts down");
    } else if (reason === "Kicked" && !this.closed && this.isAccepted) {
      this.#tell(Reason.administrativeAction, "an administrator has closed the connection");
    }
    super.close(reason, flush);
  }

  /** MQTT has no error that leaves the connection open. */
  override sendError(): void {}

  override write(bytes: Uint8Array): void {
    if (this.closed || this.closeIfSlow(bytes.length)) return;
    this.outbox.write(bytes);
    this.server.turn.mark(this.outbox);
  }

  writePublish(packet: OutgoingPublish): void {
    const { outbox } = this;
    const { size } = packet;
    if (this.closed || this.closeIfSlow(size)) return;
    const { payload } = packet.delivery.message;
    const isShared = outbox.shares(payload.length);
    outbox.reserve(isShared ? size - payload.length : size);
    outbox.length = isShared
      ? packet.writeHead(outbox.buffer, outbox.length)
      : packet.write(outbox.buffer, outbox.length);
    this.received(payload.length);
    if (!outbox.dirty) this.server.turn.mark(outbox);
    if (isShared) outbox.share(payload);
  }

  /** The NATS parser gets no input. */
  override frame(): boolean {
    return false;
  }

  override toString(): string {
    const { host, port } = this.connection.remote;
    const name = this.mqttClientId === "" ? "" : ` - ${JSON.stringify(this.mqttClientId.slice(0, 128))}`;
    return `${hostPort(host, port)} - ${this.connection.isWebSocket === true ? "mid_ws" : "mid"}:${this.id}${name}`;
  }

  /** In MQTT only the client pings. */
  protected override startPings(): void {}

  protected override identified(): void {
    this.#deadline.set(Infinity);
  }

  /** Closes the connection unless {@link expectPackets} is called in time. */
  protected expectBroker(within: Millis = NODE_TIMEOUT): void {
    this.#expectWithin(within);
  }

  /** Closes the connection after one and a half intervals without input. */
  protected expectPackets(seconds: number): void {
    this.#silenceMax = seconds * 1_500;
    this.#expectWithin(this.#silenceMax || Infinity);
  }

  #expectWithin(time: Millis): void {
    if (!this.closed) this.#deadline.set(this.server.clock.now() + time);
  }

  protected override admits(byte: number): boolean {
    if (this.version !== undefined || byte === PacketType.connect << 4) return true;
    this.disconnect({ reason: Reason.protocolError, text: "the first packet is not CONNECT: is this an MQTT client?" });
    return false;
  }

  protected override parse(bytes: Uint8Array, from: number, to: number): number {
    const learnVersion = (version: Version) => this.version ??= version;
    let at = from;
    if (this.heldInput !== undefined && from < to) this.waitFor(this.heldInput);
    this.#isParsing = true;
    try {
      while (this.isReady) {
        const length = this.#wanted = packetLength(bytes, at, to);
        const { maxPayload, maxControlLine } = this.limits;
        if (length > maxPayload + maxControlLine) {
          const text = `a packet has ${length} bytes, but the limit is ${maxPayload}: ${payloadRemedyOf(this)}`;
          throw new BadPacket(Reason.tooLarge, text);
        }
        if (length === 0 || at + length > to) break;
        this.#wanted = 0;
        // A CONNECT may outlast the next read.
        const source = this.connected ? bytes : new Uint8Array(bytes.subarray(at, at + length));
        const start = this.connected ? at : 0;
        at += length;
        this.handle(decodePacket(source, start, start + length, this.version ?? 4, learnVersion));
      }
    } catch (error) {
      if (!(error instanceof BadPacket)) throw error;
      // A client of an unknown version gets the CONNACK that all versions understand.
      if (error.reason === Reason.unsupportedVersion) this.version ??= 4;
      this.disconnect({ reason: error.reason, text: error.message });
    }
    this.#isParsing = false;
    return at;
  }

  protected override parsed(): void {
    if (this.#silenceMax > 0) this.#expectWithin(this.#silenceMax);
  }

  protected override get frameLength(): number {
    return this.closed ? 0 : this.#wanted;
  }

  /** A client whose packet is refused has often sent further ones. */
  protected override get isOverrun(): boolean {
    return this.#isParsing;
  }

  /** A client replies to the acks that precede DISCONNECT before it reads the reason. */
  protected override get lingerTime(): Millis {
    return this.isAccepted ? LINGER_TIME : super.lingerTime;
  }

  protected override stopTimers(): void {
    super.stopTimers();
    this.#deadline.stop();
  }

  /** Before MQTT 5 only a CONNACK can name a reason, and none for an invalid packet. */
  #tell(reason: number, text: string): void {
    const { version } = this;
    if (version === undefined || (!this.hasDisconnected && PASSING.has(reason))) return;
    const isInvalid = reason === Reason.malformed || reason === Reason.protocolError || reason === Reason.invalidTopic;
    if (version < 5 && (this.isAccepted || isInvalid)) return;
    const encode = (text?: string) => {
      const properties = [[Property.reasonString, text]] as const;
      return this.isAccepted ? encodeDisconnect(reason, properties) : encodeConnack(version, reason, false, properties);
    };
    const packet = encode(text);
    this.outbox.write(packet.length <= this.maxPacketSize ? packet : encode());
  }
}
