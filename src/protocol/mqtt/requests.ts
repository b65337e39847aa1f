/**
 * What a node that holds MQTT connections and the broker tell each other. The broker runs on the leader. A node repeats
 * every numbered request that has no reply after it has attached its connections to a new broker.
 */
import type { ByteText } from "../bytes/byte_text.ts";
import type { Trouble } from "../monitoring/device_troubles.ts";
import type { Sequence } from "../units.ts";
import { PACKET_ID_MAX, type Qos, type SubscriptionOptions } from "./packets.ts";

/** A message that owns its bytes. */
export interface MqttMessage {
  /** After the account's mappings. */
  readonly subject: string;
  readonly payload: Uint8Array;
  /** The encoded properties that subscribers get unchanged. */
  readonly properties: Uint8Array;
  readonly qos: Qos;
  readonly retain: boolean;
  /** The seconds until the message expires. */
  readonly lifetime: number | undefined;
  /** For the delivery of a JetStream consumer: the stored subject, which a deny list may name. */
  readonly storedSubject?: ByteText | undefined;
  /** Set by the broker if streams may send their acks to the response topic. */
  readonly awaitsServer?: true;
}

export interface SubscriptionRequest extends SubscriptionOptions {
  /** For a shared subscription: the patterns that the member may not receive, so that another member is chosen. */
  readonly denied?: readonly string[] | undefined;
}

/** A connection's claim to a session. */
export interface Claim {
  readonly account: string;
  readonly clientId: string;
  /** Identifies the connection in the cluster, across restarts. */
  readonly token: string;
  /** The number of unacknowledged deliveries that the client accepts. */
  readonly window: number;
  /** No further message is sent while the unacknowledged ones have this size. */
  readonly windowBytes: number;
  /** The bytes of retained messages with QoS 0 that may be sent before a `drain`. A node of release 1.5.0 has none. */
  readonly pacedBytes?: number | undefined;
  /** Whether an ack can refuse a publish. Otherwise a refusal closes the connection. */
  readonly takesRefusals: boolean;
  /** The connection is a bridge's, and marks every repeated PUBLISH as a duplicate. */
  readonly isBridge?: true | undefined;
}

export interface ConnectRequest extends Claim {
  readonly kind: "connect";
  readonly cleanStart: boolean;
  /** In seconds. */
  readonly expiry: number;
  /** The will, and its delay in seconds. */
  readonly message: MqttMessage | undefined;
  readonly willDelay: number;
  /** Identifies the user, without a secret. Only a node can interpret it. */
  readonly login?: string;
  /** The request has been sent before, and its reply may have been lost. */
  readonly isRepeated?: boolean;
}

export interface PublishRequest {
  readonly kind: "publish";
  readonly id: number;
  readonly message: MqttMessage;
  /** The client has marked the packet as a repetition. */
  readonly isDuplicate?: boolean | undefined;
  /** The node has sent the request before, and its reply may have been lost. */
  readonly isRepeated?: boolean;
}

/** The requests that get a {@link Reply}. */
export type NumberedRequest =
  | ConnectRequest
  | PublishRequest
  /** PUBREL. */
  | { readonly kind: "release"; readonly id: number }
  | { readonly kind: "subscribe"; readonly subscriptions: readonly SubscriptionRequest[]; readonly limit: number }
  | { readonly kind: "unsubscribe"; readonly filters: readonly string[] }
  /** Its reply shows that the messages with QoS 0 before it have left the node's and the broker's buffers. */
  | { readonly kind: "barrier" }
  /** Replaces {@link SubscriptionRequest.denied} of shared subscriptions. */
  | { readonly kind: "restrict"; readonly groups: readonly Pick<SubscriptionRequest, "filter" | "denied">[] }
  /** The user may no longer publish the will. */
  | { readonly kind: "revoke will" }
  | { readonly kind: "close"; readonly keepsWill: boolean; readonly expiry: number | undefined };

export type ConnectionRequest =
  | NumberedRequest & { readonly number: number }
  /** Continues a connection that an earlier broker accepted. */
  | Claim & { readonly kind: "attach" }
  /** A message with QoS 0. */
  | { readonly kind: "cast"; readonly message: MqttMessage }
  /** The reply to `drain`. It is not repeated, because a new broker continues from the last one. */
  | { readonly kind: "drained" }
  /** PUBREC, and the end of a delivery. They are not repeated: a new broker sends the delivery again. */
  | { readonly kind: "received" | "completed"; readonly sequence: Sequence; readonly isDeclined?: undefined }
  /** The end of a shared subscription's delivery that the user may not read. Another member should get it. */
  | { readonly kind: "completed"; readonly sequence: Sequence; readonly isDeclined: true };

export type NodeRequest =
  | ConnectionRequest & { readonly connection: number }
  /** The node will send nothing more about the connection. */
  | { readonly kind: "forget"; readonly connection: number }
  /** The first request on a link. `attempt` counts the links of the node's process, which `process` identifies. */
  | {
    readonly kind: "hello";
    readonly node: string;
    readonly process: string;
    readonly attempt: number;
    /** The nodes of the last `pause`, which must attach first. Absent up to release 1.7.0, whose nodes cannot pause. */
    readonly awaited?: readonly string[];
  }
  /** The reply to `pause`. No numbered request and no message with QoS 0 follows it before `resume`. */
  | { readonly kind: "paused"; readonly round: number }
  /** The recent troubles of the node's devices. A broker of release 1.7.0 ignores it. */
  | { readonly kind: "troubles"; readonly rows: readonly Trouble[] }
  /** The node has no other connections than those that it has attached. */
  | { readonly kind: "attached" };

export interface Reply {
  readonly kind: "reply";
  readonly connection: number;
  readonly number: number;
  /** One reason code, or one per topic filter. */
  readonly reasons: readonly number[];
  /** For a refusal: the cause and the remedy. */
  readonly text?: string | undefined;
  /** The refusal closes the connection. No later publish may take effect, or it would overtake the client's next attempt. */
  readonly isFinal?: boolean | undefined;
  /** For `connect`: the subscriptions of the session, if it was present. */
  readonly filters?: readonly string[] | undefined;
}

export interface Delivery {
  readonly kind: "deliver";
  readonly connection: number;
  readonly message: MqttMessage;
  readonly qos: Qos;
  readonly retain: boolean;
  readonly identifiers: readonly number[];
  /** The shared subscription's name, or empty. */
  readonly group: string;
  /** The position in the session's queue; 0 at QoS 0. The deliveries to a connection ascend. */
  readonly sequence: Sequence;
  /** The packet identifier, if it is not {@link packetIdOf} the sequence. */
  readonly id?: number | undefined;
  /** An earlier connection may have received it. */
  readonly isDuplicate: boolean;
  /** It counts towards {@link Claim.pacedBytes}, and is not dropped for a slow client. */
  readonly isPaced?: boolean;
}

export type BrokerEvent =
  | Reply
  | Delivery
  /** The PUBREC is durable, so PUBREL may be sent. */
  | Pick<Delivery, "connection" | "sequence" | "id"> & { readonly kind: "release" }
  /** Asks for `drained`, once the client has read most of the deliveries so far. */
  | { readonly kind: "drain"; readonly connection: number }
  /** The connection must close. With `text` the broker knows nothing of it, and will not reply. */
  | { readonly kind: "evicted"; readonly connection: number; readonly reason: number; readonly text?: string }
  /** The broker has forgotten the connection, which must attach again. */
  | { readonly kind: "detached"; readonly connection: number };

export type NodeEvent =
  | BrokerEvent
  /** The leader is about to change. `nodes` have connections. See `server/mqtt/transfers.ts`. */
  | { readonly kind: "pause"; readonly round: number; readonly nodes: readonly string[] }
  /** The leader has not changed after all. */
  | { readonly kind: "resume" };

/** A delivery's usual packet identifier follows from its position, so every broker chooses the same without storing it. */
export function packetIdOf(sequence: Sequence): number {
  return sequence % PACKET_ID_MAX + 1;
}
