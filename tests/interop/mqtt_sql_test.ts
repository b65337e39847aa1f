/** MQTT on an SQL store. */
import { mqttUrlOf } from "../support/mqtt/mqtt_clients.ts";
import { checkHandover } from "../support/mqtt/mqtt_handover.ts";
import { sqlScenarios } from "../support/store/sql_scenario.ts";

for (const kind of ["postgres", "mysql"] as const) {
  sqlScenarios(kind)("MQTT sessions, queues and retained messages survive a kill", async (fixture, store) => {
    const args = ["-js", "-mqtt", "-1", ...store];
    const { server } = await fixture.server(args);
    await checkHandover(fixture, await mqttUrlOf(server), async () => {
      await server.kill();
      return await mqttUrlOf((await fixture.server(args)).server);
    });
  });
}
