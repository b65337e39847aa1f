/** Extreme legal input, and input just past each limit, for every parser of the server. */
import { JETSTREAM_SHAPES } from "./jetstream.ts";
import { MQTT_SHAPES } from "./mqtt.ts";
import { NATS_SHAPES } from "./nats.ts";

export const SHAPES = Object.entries({ ...NATS_SHAPES, ...MQTT_SHAPES, ...JETSTREAM_SHAPES });
export { Target } from "./target.ts";
