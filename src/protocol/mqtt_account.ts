/** The account in which the nodes of a cluster exchange MQTT requests. It has no users, and its name is reserved. */
export const MQTT_ACCOUNT = "$MQTT";
