/** What the handlers of one connection share once its CONNECT is accepted. */
import type { ConnectPacket, OutgoingPublish } from "../../../protocol/mqtt/mod.ts";
import type { Client } from "../clients/mod.ts";
import type { MqttOptions } from "../mqtt_options.ts";
import type { BrokerRequests } from "./broker_requests.ts";
import type { KeptDeliveries } from "./kept_deliveries.ts";
import type { Names } from "./names.ts";
import type { Refusal } from "./rights.ts";

/** The publishes with QoS 1 and 2 that an MQTT 5 client may have unacknowledged. */
export const RECEIVE_MAXIMUM = 1_024;
/** In each direction. */
export const TOPIC_ALIAS_MAXIMUM = 64;

export interface Established {
  readonly client: Client & {
    /** Closes the connection, and tells an MQTT 5 client why. */
    disconnect(refusal: Refusal): void;
    /** Logs a refusal that leaves the connection open. */
    report(refusal: Refusal): void;
    writePublish(packet: OutgoingPublish): void;
  };
  readonly terms: Pick<
    ConnectPacket,
    "version" | "isBridge" | "keepsOrder" | "maxPacketSize" | "topicAliasMaximum" | "takesReasonStrings"
  >;
  readonly requests: BrokerRequests;
  readonly port: {
    readonly options: MqttOptions;
    readonly names: Names;
    readonly kept: KeptDeliveries;
    /** The messages that a connected client was not sent: it was too slow for QoS 0, or they were too large for it. */
    dropped: number;
  };
}

/** Encodes an ack with `text` as its reason string, if the client takes one and the packet then fits. */
export function explained(
  terms: Established["terms"],
  text: string | undefined,
  encode: (text?: string) => Uint8Array,
): Uint8Array {
  const packet = encode(terms.takesReasonStrings ? text : undefined);
  return packet.length <= terms.maxPacketSize ? packet : encode();
}
