/** The names of MQTT that a server needs even if it has not loaded the protocol. */

/** The account in which the nodes of a cluster exchange MQTT requests. It has no users. */
export const MQTT_ACCOUNT = "$MQTT";

/** The streams in which nats-server keeps its retained messages and its sessions. */
export const NATS_RETAINED_STREAM = "$MQTT_rmsgs";
export const NATS_SESSION_STREAM = "$MQTT_sess";

/** The stream that holds an account's MQTT state. */
export const BROKER_STREAM = "$MQTT_broker";

/** Holds that stream from a backup until the broker has merged it. No client can create a name with a dot. */
export const RESTORED_BROKER_STREAM = "$MQTT_broker.restored";

/** A NATS request to this prefix and a subject publishes to the MQTT subscribers of that subject, with QoS 1. */
export const MQTT_PUBLISH_PREFIX = "$MQTT.publish.";
/** A push consumer with this deliver subject does the same with each message of its stream. */
export const MQTT_FEED = "$MQTT.feed";

/** The key in the metadata of the broker's stream that counts its restores. */
export const RESTORES = "nss.restores";

export function restoresOf(config: { readonly metadata?: Readonly<Record<string, string>> | undefined }): number {
  return Number(config.metadata?.[RESTORES]) || 0;
}
