/** Encodes the packets that a server sends. Earlier versions get the nearest code that they have. */
import { copyBytes, joined } from "../bytes/bytes.ts";
import type { Offset } from "../units.ts";
import { NOTHING, putVarint, varintBytes, varintSize } from "./fields.ts";
import { type AckPacket, isFailure, PacketType, Reason, type Version } from "./packets.ts";
import { encodeProperties, Property, type PropertyList } from "./properties.ts";
import type { Delivery } from "./requests.ts";

export const PINGRESP: Uint8Array = Uint8Array.of(PacketType.pingresp << 4, 0);

const RETURN_CODES: ReadonlyMap<number, number> = new Map([
  [Reason.success, 0],
  [Reason.unsupportedVersion, 1],
  [Reason.invalidClientId, 2],
  [Reason.notAuthorized, 5],
]);
const SERVER_UNAVAILABLE = 3;

function packet(type: number, ...parts: readonly Uint8Array[]): Uint8Array {
  const length = parts.reduce((sum, part) => sum + part.length, 0);
  const bytes = new Uint8Array(1 + varintSize(length) + length);
  bytes[0] = type << 4;
  let at = putVarint(bytes, 1, length);
  for (const part of parts) at = copyBytes(part, 0, part.length, bytes, at);
  return bytes;
}

function withLength(list: PropertyList): Uint8Array {
  const properties = encodeProperties(list);
  return joined([varintBytes(properties.length), properties]);
}

export function encodeConnack(version: Version, reason: number, isPresent: boolean, list: PropertyList): Uint8Array {
  const flags = Number(isPresent && version > 3);
  return version === 5
    ? packet(PacketType.connack, Uint8Array.of(flags, reason), withLength(list))
    : packet(PacketType.connack, Uint8Array.of(flags, RETURN_CODES.get(reason) ?? SERVER_UNAVAILABLE));
}

export function encodeAck(
  version: Version,
  type: AckPacket["type"],
  id: number,
  reason: number,
  text?: string,
): Uint8Array {
  const hasReason = version === 5 && reason !== Reason.success;
  if (hasReason && text !== undefined) {
    return packet(type, Uint8Array.of(id >> 8, id, reason), withLength([[Property.reasonString, text]]));
  }
  // `Uint8Array.of` is several times slower.
  const ack = new Uint8Array(hasReason ? 5 : 4);
  ack[0] = type << 4 | (type === PacketType.pubrel ? 2 : 0);
  ack[1] = ack.length - 2;
  ack[2] = id >> 8;
  ack[3] = id;
  if (hasReason) ack[4] = reason;
  return ack;
}

export function encodeSuback(version: Version, id: number, reasons: readonly number[], text?: string): Uint8Array {
  if (version === 5) {
    const properties = withLength([[Property.reasonString, text]]);
    return packet(PacketType.suback, Uint8Array.of(id >> 8, id), properties, Uint8Array.from(reasons));
  }
  const codes = Uint8Array.from(reasons, (reason) => isFailure(reason) ? Reason.unspecified : reason);
  return packet(PacketType.suback, Uint8Array.of(id >> 8, id), codes);
}

export function encodeUnsuback(version: Version, id: number, reasons: readonly number[]): Uint8Array {
  return version === 5
    ? packet(PacketType.unsuback, Uint8Array.of(id >> 8, id, 0), Uint8Array.from(reasons))
    : packet(PacketType.unsuback, Uint8Array.of(id >> 8, id));
}

/** Only MQTT 5 has a DISCONNECT from the server. */
export function encodeDisconnect(reason: number, list: PropertyList): Uint8Array {
  return packet(PacketType.disconnect, Uint8Array.of(reason), withLength(list));
}

/** One PUBLISH, whose size is known before it is written straight into a connection's output. */
export class OutgoingPublish {
  readonly #remaining: number;
  /** The expiry and the topic alias of this delivery. `undefined` before MQTT 5. */
  readonly #own: Uint8Array | undefined;
  readonly #propertiesLength: number = 0;

  /** `alias` is 0 without one. `topic` is empty if the client already knows the alias. */
  constructor(
    version: Version,
    readonly delivery: Delivery,
    readonly id: number,
    readonly topic: Uint8Array,
    alias: number,
  ) {
    const { message: { properties, payload, lifetime }, identifiers, qos } = delivery;
    this.#remaining = 2 + topic.length + (qos === 0 ? 0 : 2) + payload.length;
    if (version < 5) return;
    this.#own = alias === 0 && lifetime === undefined
      ? NOTHING
      : encodeProperties([[Property.messageExpiry, lifetime], [Property.topicAlias, alias || undefined]]);
    let length = this.#own.length + properties.length;
    for (const identifier of identifiers) length += 1 + varintSize(identifier);
    this.#propertiesLength = length;
    this.#remaining += varintSize(length) + length;
  }

  get size(): number {
    return 1 + varintSize(this.#remaining) + this.#remaining;
  }

  /** Returns the offset after the packet. */
  write(into: Uint8Array, from: Offset): Offset {
    const { payload } = this.delivery.message;
    return copyBytes(payload, 0, payload.length, into, this.writeHead(into, from));
  }

  /** As {@link write}, without the payload. */
  writeHead(into: Uint8Array, from: Offset): Offset {
    const { topic, id, delivery: { message: { properties }, qos, retain, isDuplicate } } = this;
    into[from] = PacketType.publish << 4 | Number(isDuplicate) << 3 | qos << 1 | Number(retain);
    let at = putShort(into, putVarint(into, from + 1, this.#remaining), topic.length);
    at = copyBytes(topic, 0, topic.length, into, at);
    if (qos > 0) at = putShort(into, at, id);
    if (this.#own !== undefined) {
      at = putVarint(into, at, this.#propertiesLength);
      at = copyBytes(this.#own, 0, this.#own.length, into, at);
      for (const identifier of this.delivery.identifiers) {
        into[at] = Property.subscriptionIdentifier;
        at = putVarint(into, at + 1, identifier);
      }
      at = copyBytes(properties, 0, properties.length, into, at);
    }
    return at;
  }
}

function putShort(into: Uint8Array, at: Offset, value: number): Offset {
  into[at] = value >> 8;
  into[at + 1] = value;
  return at + 2;
}
