import { assertSound } from "../simulation.ts";
import { mqttSimulation } from "./mqtt_simulation.ts";

Deno.test("MQTT keeps its promises on a cluster and on a standalone server", async () => {
  for (const seed of [1, 3]) assertSound(mqttSimulation, await mqttSimulation.run(seed, { trace: false }));
});
