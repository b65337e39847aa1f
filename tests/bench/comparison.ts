/** Compares this server with the Go server: the candidates, and the presentation of results over several rounds. */
import { natsServerPath } from "../support/processes/nats_server.ts";
import type { Carrier } from "../support/processes/cluster.ts";
import { findGoStreamingServer } from "../support/processes/programs.ts";
import { serverCommand } from "../support/processes/server_process.ts";

export interface Candidate {
  readonly name: string;
  readonly command: readonly string[];
  /** Whether it is this server, which has options that the Go server lacks. */
  readonly isOwn: boolean;
}

/** This server, and the Go server where it is installed. */
export function candidates(): Candidate[] {
  const ours = { name: "ours", command: serverCommand(), isOwn: true };
  const reference = findGoStreamingServer();
  return reference === undefined ? [ours] : [ours, { name: "Go server", command: [reference], isOwn: false }];
}

/** Clusters use nats-server for all candidates if it is installed, otherwise each candidate's embedded server. */
export const carrier: Carrier = natsServerPath === undefined ? "embedded" : "real";

/** Measures the candidates in interleaved rounds, so that background load affects all equally. */
export async function inTurns(rounds: number, measure: (candidate: Candidate) => Promise<number>): Promise<void> {
  const times = new Map(candidates().map((candidate) => [candidate, [] as number[]]));
  for (let round = 0; round < rounds; round++) {
    for (const [candidate, own] of times) own.push(await measure(candidate));
  }
  for (const [{ name }, own] of times) console.log(`${name}: ${spread(own)}`);
}

export function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1]!;
}

/** Formats the median, minimum and maximum of some times, in seconds. */
export function spread(millis: readonly number[]): string {
  const [middle, least, most] = [median(millis), Math.min(...millis), Math.max(...millis)].map((time) =>
    (time / 1_000).toFixed(2)
  );
  return `${middle} s (${least} to ${most})`;
}

/** Formats the median, minimum and maximum, each with two significant digits. */
export function medianWithRange(values: readonly number[]): string {
  const [middle, least, most] = [median(values), Math.min(...values), Math.max(...values)].map((value) =>
    value.toLocaleString("en-US", { maximumSignificantDigits: 2 })
  );
  return `${middle} (${least}–${most})`;
}
