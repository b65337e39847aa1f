/** The results of the growth benchmark, and the goals that they must meet. */
import type { Cost } from "./deployment.ts";

/** Ten times the size may cost this many times the CPU time. */
const GROWTH_MAX = 12;
/** Milliseconds of CPU time. */
export const STALL_MAX = 1_000;

/** The figures of one workload at one size on one server, by row. */
export class Figures {
  readonly rows = new Map<string, Figure>();

  /** `growthMax`: a stricter goal for the cost at ten times the size. */
  cpu(row: string, millis: number, growthMax = GROWTH_MAX): void {
    this.rows.set(`${row}: CPU`, { value: millis, unit: "ms", growthMax });
  }

  stall(row: string, millis: number): void {
    this.rows.set(`${row}: stall`, { value: millis, unit: "ms", max: STALL_MAX });
  }

  cost(row: string, { cpu, stall }: Cost): void {
    this.cpu(row, cpu);
    this.stall(row, stall);
  }

  size(row: string, value: number, unit: "MB" | "kB" | "×", max = Infinity): void {
    this.rows.set(row, { value, unit, max });
  }
}

export interface Figure {
  readonly value: number;
  readonly unit: string;
  readonly max?: number;
  readonly growthMax?: number;
}

/** A server's figures at the small and at the large size. */
export type Pair = readonly [Figures, Figures];

/** Returns the goals that a row misses. A figure that is NaN misses its goals. */
export function misses(small: Figure, large: Figure): string[] {
  const missed: string[] = [];
  const { growthMax, max, unit } = large;
  if (growthMax !== undefined && !(large.value <= growthMax * small.value)) {
    missed.push(`grows more than ${growthMax}×`);
  }
  const above = [small, large].find(({ value, max }) => max !== undefined && !(value <= max));
  if (above !== undefined) missed.push(`above ${rounded(above.max ?? max!)} ${unit}`);
  return missed;
}

/** Returns the rows of a Markdown table. The first pair is this server's, and only it is held to the goals. */
export function tableRows(pairs: readonly Pair[]): { readonly text: string; readonly isMissed: boolean }[] {
  const [small, large] = pairs[0]!;
  return [...large.rows].map(([row, figure]) => {
    const first = small.rows.get(row) ?? { ...figure, value: NaN };
    const missed = misses(first, figure);
    const growth = figure.growthMax === undefined ? "" : `${(figure.value / first.value).toFixed(1)}×`;
    const cells = pairs.map((pair) =>
      `${pair.map(({ rows }) => rounded(rows.get(row)?.value)).join(" / ")} ${figure.unit}`
    );
    const verdict = missed.length === 0 ? growth : `${growth} MISSED: ${missed.join(", ")}`.trim();
    return { text: tableRow(`  ${row}`, [...cells, verdict]), isMissed: missed.length > 0 };
  });
}

export function tableRow(head: string, cells: readonly string[]): string {
  return `| ${[head.padEnd(52), ...cells.map((cell) => cell.padEnd(22))].join(" | ")} |`;
}

function rounded(value: number | undefined): string {
  if (value === undefined) return "–";
  return value.toLocaleString("en-US", value < 10 ? { maximumSignificantDigits: 2 } : { maximumFractionDigits: 0 });
}
