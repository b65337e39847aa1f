/** The options of the MQTT port. */
import type { BrokerLimits } from "../../ports/mqtt.ts";
import type { FleetSettings } from "../../ports/mqtt_fleet.ts";
import type { BridgeSettings } from "../../protocol/bridge_settings.ts";
import type { AccessFile } from "../../protocol/subjects/topic_rules.ts";
import type { Millis } from "../../protocol/units.ts";
import type { AuthorizationOptions, ClientTlsOptions, RouteTlsOptions } from "./embedded_nats_options.ts";
import type { LeafProxyOptions } from "./leaf_options.ts";

export interface BridgeOptions extends BridgeSettings {
  readonly tls?: RouteTlsOptions;
  readonly proxy?: LeafProxyOptions;
}

export interface MqttOptions extends BrokerLimits {
  /** The broker serves only its bridges, and accepts no clients. */
  readonly hasNoPort?: boolean;
  readonly bridges?: readonly BridgeOptions[];
  readonly fleet?: FleetSettings;
  readonly usesUserAsClientId?: boolean;
  readonly host: string;
  /** 0 takes any free port. */
  readonly port: number;
  /** Absent: connections are not encrypted. */
  readonly tls?: ClientTlsOptions;
  /** A second port. If there is one, `tls` applies only to it. */
  readonly tlsPort?: { readonly host: string; readonly port: number; readonly authorization: AuthorizationOptions };
  /** Restricts every client, in addition to its user's permissions. */
  readonly accessFile?: AccessFile;
  /** The credentials for the MQTT port, and for MQTT on the WebSocket port. */
  readonly authorization: AuthorizationOptions;
  readonly webSocketAuthorization: AuthorizationOptions;
  /** The servers with the same group share one broker. */
  readonly group: string;
  /** This server's name in its group, if it keeps that across restarts. */
  readonly node?: string;
  /** The unacknowledged deliveries per connection. */
  readonly maxAckPending: number;
  /** After this time a delivery is sent again to a client before MQTT 5; 0: only when it reconnects. */
  readonly ackWait: Millis;
  /** Per session. */
  readonly maxSubscriptions: number;
  /** In seconds; 0: no limit. */
  readonly maxKeepAlive: number;
  readonly maxSessionExpiry: number;
  readonly rejectsQos2: boolean;
  readonly downgradesQos2: boolean;
}
