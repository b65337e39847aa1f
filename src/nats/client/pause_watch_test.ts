import assert from "node:assert/strict";
import { withEmbedded } from "../../../tests/support/nats/embedded_nats.ts";
import { silentLog } from "../../ports/log.ts";
import { type Network, NetworkFailed } from "../../ports/network.ts";
import { systemClock, systemNetwork, systemRandom } from "../../system/mod.ts";
import { connectBus } from "./client_bus.ts";

Deno.test("a connect timeout is retried only if this process was paused meanwhile", () =>
  withEmbedded({}, async ({ url }) => {
    const dialsOf = async (pause: number, timeouts: number): Promise<[number, string]> => {
      const [real, system] = [systemNetwork(), systemClock()];
      let [dials, skipped] = [0, 0];
      const clock = Object.assign(Object.create(system), {
        now: () => system.now() + skipped,
        wakeAt: (time: number, run: () => void) => system.wakeAt(time - skipped, run),
        soon: (run: () => void) => system.soon(run),
      });
      const network: Network = Object.assign(Object.create(real), {
        resolve: real.resolve.bind(real),
        dial: ((address, options) => {
          if (++dials > timeouts) return real.dial(address, options);
          skipped += pause;
          return Promise.reject(new NetworkFailed("ETIMEDOUT", "no reply"));
        }) satisfies Network["dial"],
      });
      const outcome = await connectBus({ servers: [url], name: "" }, {
        network,
        clock,
        random: systemRandom(),
        log: silentLog,
      })
        .then((bus) => bus.close()).then(() => "connected", (error: Error) => error.message);
      return [dials, outcome];
    };
    assert.deepEqual(await dialsOf(5_000, 1), [2, "connected"]);
    assert.deepEqual(await dialsOf(5_000, 9), [3, "nats: timeout"]);
    // A negative pause outweighs the real ones of a busy machine.
    assert.deepEqual(await dialsOf(-60_000, 1), [1, "nats: timeout"]);
  }));
