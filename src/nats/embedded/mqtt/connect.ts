/** Decides the terms of a connection from its CONNECT and the options. */
import { type ConnectPacket, Property, type PropertyList, Reason } from "../../../protocol/mqtt/mod.ts";
import type { MqttOptions } from "../mqtt_options.ts";
import { RECEIVE_MAXIMUM, TOPIC_ALIAS_MAXIMUM } from "./established.ts";
import { NO_QOS_2 } from "./publishes.ts";
import type { Refusal } from "./rights.ts";

/** The most that the remaining length of a packet can say. Some clients reject a larger limit. */
const PACKET_MAX = 268_435_455;
/** What the headers of a message may take beyond its properties: their names, a message id, and some Base64. */
const HEADER_ALLOWANCE = 256;

/** Returns why the CONNECT is refused whoever has sent it. */
export function connectRefusal(packet: ConnectPacket, options: MqttOptions): Refusal | undefined {
  const { version, clientId, cleanStart, will } = packet;
  if (packet.hasAuthenticationMethod) {
    const text = "enhanced authentication is not supported: use a password or a certificate";
    return { reason: Reason.badAuthenticationMethod, text };
  }
  if (clientId === "" && (version === 3 || (version === 4 && !cleanStart))) {
    return { reason: Reason.invalidClientId, text: "the client id is empty: set one, or use a clean session" };
  }
  return will?.qos === 2 && options.rejectsQos2 ? NO_QOS_2 : undefined;
}

/** In seconds; 0 without one. Only an MQTT 5 client can be told of a shorter one than it has asked for. */
export function keepAliveOf({ version, keepAlive }: ConnectPacket, { maxKeepAlive }: MqttOptions): number {
  return version < 5 || maxKeepAlive === 0 ? keepAlive : Math.min(keepAlive || Infinity, maxKeepAlive);
}

export function sessionExpiryOf(wanted: number, { maxSessionExpiry }: MqttOptions): number {
  return Math.min(wanted, maxSessionExpiry || Infinity);
}

/** `max_payload` applies to a message with its headers. */
export function packetSizeOf(maxPayload: number): number {
  return Math.min(PACKET_MAX, Math.max(1, maxPayload - HEADER_ALLOWANCE, Math.floor(maxPayload / 2)));
}

/** What CONNACK tells an MQTT 5 client. Retained messages, wildcards, identifiers and sharing are available by default. */
export function connackProperties(
  packet: ConnectPacket,
  options: MqttOptions,
  { clientId, maxPayload }: { readonly clientId: string; readonly maxPayload: number },
): PropertyList {
  const unless = <T>(value: T, asked: T) => value === asked ? undefined : value;
  return [
    [Property.assignedClientId, unless(clientId, packet.clientId)],
    [Property.serverKeepAlive, unless(keepAliveOf(packet, options), packet.keepAlive)],
    [Property.sessionExpiry, unless(sessionExpiryOf(packet.sessionExpiry, options), packet.sessionExpiry)],
    [Property.receiveMaximum, RECEIVE_MAXIMUM],
    [Property.topicAliasMaximum, TOPIC_ALIAS_MAXIMUM],
    [Property.maximumPacketSize, packetSizeOf(maxPayload)],
    [Property.maximumQos, options.rejectsQos2 ? 1 : undefined],
  ];
}
