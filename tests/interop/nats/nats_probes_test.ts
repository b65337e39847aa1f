/** Runs the table of probes against nats-server, to confirm the expectations that this server is tested with. */
import { natsServerPath, startNatsServer } from "../../support/processes/nats_server.ts";
import { probes } from "../../scenarios/nats/nats_probes.ts";
import { runProbe } from "../../support/nats/probing.ts";

Deno.test({
  name: "real nats-server replies to every probe as the table says",
  ignore: natsServerPath === undefined,
  fn: async () => {
    const server = await startNatsServer();
    try {
      for (const probe of probes) await runProbe(server.port, probe);
    } finally {
      await server.stop();
    }
  },
});
