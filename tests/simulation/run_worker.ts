/** The worker side of `run.ts`: runs one seed after another. Only loaded as a worker. */
import { failureText } from "./simulation.ts";
import { SIMULATIONS } from "./simulations.ts";

export interface SimulationRequest {
  readonly simulation: string;
  readonly seed: number;
}

export interface SimulationResult {
  readonly seed: number;
  readonly events: number;
  readonly digest: number;
  /** The failure text; `undefined` if the seed passed. */
  readonly failure: string | undefined;
}

const scope = globalThis as unknown as {
  onmessage: (event: MessageEvent<SimulationRequest>) => void;
  postMessage(lived: SimulationResult): void;
};

scope.onmessage = async ({ data: { simulation, seed } }) => {
  const { run } = SIMULATIONS.find((each) => each.name === simulation)!;
  const { events, digest, failure } = await run(seed, { trace: false });
  scope.postMessage({ seed, events, digest, failure: failure && failureText(failure) });
};
