/**
 * Measures how long a cluster of three takes to connect a burst of clients and give each a subscription, over ten NATS
 * connections and on ten channels.
 *
 *     deno run -A tests/bench/connect_bench.ts [clients] [rounds]
 */
import { Cluster } from "../support/processes/cluster.ts";
import { RawStan } from "../support/stan/raw_stan_client.ts";
import { Scenario } from "../support/scenario.ts";
import { type Candidate, carrier, inTurns } from "./comparison.ts";

const [clients = 3_000, rounds = 5] = Deno.args.map(Number);
const CONNECTIONS = 10;
const CHANNELS = 10;

async function measure({ command }: Candidate): Promise<number> {
  const fixture = new Scenario();
  try {
    const cluster = await Cluster.ofThree(fixture, carrier, { command });
    const connections = await Promise.all(Array.from({ length: CONNECTIONS }, () => RawStan.open(cluster.url)));
    const begun = performance.now();
    await Promise.all(Array.from({ length: clients }, async (_, i) => {
      const stan = connections[i % CONNECTIONS]!;
      const { error } = await stan.connect(`client-${i}`);
      if (error !== "") throw new Error(error);
      await stan.sub(`client-${i}`, `channel-${i % CHANNELS}`);
    }));
    const took = performance.now() - begun;
    for (const connection of connections) await connection.end();
    return took;
  } finally {
    await fixture.end(false);
  }
}

console.log(
  `${clients.toLocaleString("en")} clients connect and subscribe at once, ${rounds} rounds: median, least and most`,
);
await inTurns(rounds, measure);
Deno.exit(0);
