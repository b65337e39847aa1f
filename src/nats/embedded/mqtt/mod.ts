/**
 * MQTT connections, their link to the broker on the leader, and the broker's access to the accounts' subjects.
 * Knows packets, users and permissions. Must not know sessions or storage.
 */
export type { MqttPort } from "./mqtt_port.ts";

/** Only a server with an MQTT port loads it. */
export function loadMqtt(): Promise<typeof import("./mqtt_port.ts")> {
  return import("./mqtt_port.ts");
}
