/** The packets that a client sends, and the reason codes of MQTT 5. */

export type Qos = 0 | 1 | 2;
/** The protocol level: 3 is MQTT 3.1, 4 is MQTT 3.1.1. */
export type Version = 3 | 4 | 5;

export const PacketType = {
  connect: 1,
  connack: 2,
  publish: 3,
  puback: 4,
  pubrec: 5,
  pubrel: 6,
  pubcomp: 7,
  subscribe: 8,
  suback: 9,
  unsubscribe: 10,
  unsuback: 11,
  pingreq: 12,
  pingresp: 13,
  disconnect: 14,
} as const;

export const Reason = {
  success: 0x00,
  noSubscription: 0x11,
  unspecified: 0x80,
  malformed: 0x81,
  protocolError: 0x82,
  implementationSpecific: 0x83,
  unsupportedVersion: 0x84,
  invalidClientId: 0x85,
  notAuthorized: 0x87,
  unavailable: 0x88,
  busy: 0x89,
  shuttingDown: 0x8b,
  badAuthenticationMethod: 0x8c,
  keepAliveTimeout: 0x8d,
  takenOver: 0x8e,
  invalidFilter: 0x8f,
  invalidTopic: 0x90,
  unknownPacketId: 0x92,
  receiveMaximumExceeded: 0x93,
  invalidTopicAlias: 0x94,
  tooLarge: 0x95,
  quotaExceeded: 0x97,
  administrativeAction: 0x98,
  unsupportedQos: 0x9b,
} as const;

export function isFailure(reason: number): boolean {
  return reason >= Reason.unspecified;
}

/** The session expiry interval that never ends. */
export const NEVER_EXPIRES = 0xffff_ffff;
export const PACKET_ID_MAX = 0xffff;

/** What a PUBLISH and a will have in common. The byte arrays are views of the packet. */
export interface Content {
  readonly topic: Uint8Array;
  readonly payload: Uint8Array;
  /** The encoded properties that travel with the message to its subscribers. */
  readonly properties: Uint8Array;
  readonly qos: Qos;
  readonly retain: boolean;
  /** The message expiry interval in seconds. */
  readonly lifetime: number | undefined;
}

export interface ConnectPacket {
  readonly type: typeof PacketType.connect;
  readonly version: Version;
  /** A broker that connects as a client. Its subscriptions have No Local and Retain As Published. */
  readonly isBridge: boolean;
  /** A bridge of this server's kind, which repeats a refused message. No later one may overtake that. */
  readonly keepsOrder?: true | undefined;
  readonly clientId: string;
  readonly cleanStart: boolean;
  /** In seconds, like all intervals. */
  readonly keepAlive: number;
  readonly user: string;
  readonly password: string;
  /** Set if the password is not UTF-8. */
  readonly passwordBytes?: Uint8Array;
  readonly will: (Content & { readonly delay: number }) | undefined;
  readonly sessionExpiry: number;
  readonly receiveMaximum: number;
  readonly maxPacketSize: number;
  readonly topicAliasMaximum: number;
  /** Whether acks may have a reason string. CONNACK and DISCONNECT always may. */
  readonly takesReasonStrings: boolean;
  readonly hasAuthenticationMethod: boolean;
}

export interface PublishPacket extends Content {
  readonly type: typeof PacketType.publish;
  /** 0 at QoS 0. */
  readonly id: number;
  readonly topicAlias: number | undefined;
  readonly isDuplicate: boolean;
}

export interface AckPacket {
  readonly type: typeof PacketType["puback" | "pubrec" | "pubrel" | "pubcomp"];
  readonly id: number;
  readonly reason: number;
}

export interface SubscriptionOptions {
  /** The topic filter as the client wrote it. It identifies the subscription in its session. */
  readonly filter: string;
  readonly qos: Qos;
  readonly noLocal: boolean;
  readonly retainAsPublished: boolean;
  /** Retained messages are sent always (0), for a new subscription only (1), or never (2). */
  readonly retainHandling: number;
  /** 0 without one. */
  readonly identifier: number;
}

export interface SubscribePacket {
  readonly type: typeof PacketType.subscribe;
  readonly id: number;
  readonly subscriptions: readonly SubscriptionOptions[];
}

export interface UnsubscribePacket {
  readonly type: typeof PacketType.unsubscribe;
  readonly id: number;
  readonly filters: readonly string[];
}

export interface DisconnectPacket {
  readonly type: typeof PacketType.disconnect;
  readonly reason: number;
  readonly sessionExpiry: number | undefined;
}

export type Packet =
  | ConnectPacket
  | PublishPacket
  | AckPacket
  | SubscribePacket
  | UnsubscribePacket
  | DisconnectPacket
  | { readonly type: typeof PacketType.pingreq };
