/** The latency of the edge profile: a round trip of 300 ms between nodes, with jitter. */
import type { Millis } from "../../src/protocol/units.ts";
import type { SeededRandom } from "../support/seeded_random.ts";

type Delay = (from: string, to: string) => Millis;

/** The period is coprime to those by which simulations choose their topology and workload. */
export function isDistant(seed: number): boolean {
  return seed % 7 === 4;
}

export function distantDelay(random: SeededRandom): Millis {
  return random.between(120, 180);
}

/** Returns `usual`, except between the nodes of a distant seed. */
export function withDistance(
  seed: number,
  random: SeededRandom,
  nodes: readonly { readonly name: string }[],
  usual: Delay,
): Delay {
  if (!isDistant(seed)) return usual;
  const isNode = (host: string) => nodes.some(({ name }) => name === host);
  return (from, to) => from !== to && isNode(from) && isNode(to) ? distantDelay(random) : usual(from, to);
}
