/** What a workload of the growth benchmark is given. */
import type { Client } from "./client.ts";
import type { Deployment } from "./deployment.ts";
import type { Figures } from "./table.ts";

export interface Run {
  /** New servers with empty stores. */
  readonly servers: Deployment;
  readonly client: Client;
  readonly figures: Figures;
  readonly size: number;
}

export interface Workload {
  /** Selects the workload on the command line. */
  readonly name: string;
  /** What the size counts. */
  readonly unit: string;
  /** The small size. The large one is ten times that. */
  readonly size: number;
  readonly nodes?: number;
  run(run: Run): Promise<void>;
}
