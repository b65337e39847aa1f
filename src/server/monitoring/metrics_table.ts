/** Turns rows into metric families that have the same labels. */
import { family, type MetricType } from "../../protocol/monitoring/metrics_text.ts";

/** Name, type, help, and a row's value; rows without one are left out. */
type Column<T> = readonly [string, MetricType, string, (row: T) => number | undefined];

export function table<T>(rows: readonly T[], labelsOf: (row: T) => string, columns: readonly Column<T>[]): string {
  const labels = rows.map(labelsOf);
  return columns.map(([name, type, help, numberOf]) =>
    family(
      name,
      type,
      help,
      rows.flatMap((row, i) => {
        const value = numberOf(row);
        return value === undefined ? [] : [{ labels: labels[i]!, value }];
      }),
    )
  ).join("");
}
