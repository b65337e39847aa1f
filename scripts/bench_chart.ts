/**
 * Draws the ratios of `deno task bench jetstream` as an SVG chart, and prints its figures as Markdown tables.
 * Usage: `deno run -A scripts/bench_chart.ts <the benchmark's output> docs/performance.svg`
 */

/** One figure per round, in ascending order. */
interface Comparison {
  readonly rates: readonly number[];
  /** To the rate of nats-server with `sync_interval: always` in the same round. */
  readonly ratios: readonly number[];
}

interface Row {
  readonly name: string;
  plain?: Comparison;
  tls?: Comparison;
}

interface Section {
  readonly title: string;
  readonly rows: Row[];
}

/** The benchmark pads a workload's name to this length. */
const NAME_LENGTH = 32;
const WIDTH = 760, ROW_HEIGHT = 28, BAR_HEIGHT = 11;
/** The scale is logarithmic: the position of ratio 1, and the distance between a ratio and its double. */
const PARITY_X = 370, DOUBLING = 66;
const TICKS = [0.25, 0.5, 1, 2, 4, 8, 16, 32];
const SERIES = [["plain", "Without TLS", "#9db9d3"], ["tls", "With TLS", "#1f5f96"]] as const;

/** Throws if the output has no results, or if a run has failed. */
export function readResults(output: string): Section[] {
  const sections: Section[] = [];
  let current: { rows: Row[]; series: "plain" | "tls" } | undefined;
  for (const line of output.split("\n")) {
    const [, nodes, isSecure] = /^(\d+) node\(s\), TLS (\w+); .*: ours \| nats-server syncing /.exec(line) ?? [];
    if (nodes !== undefined) {
      const title = nodes === "1" ? "Standalone" : `${nodes} nodes`;
      const { rows } = foundOrAdded(sections, (each) => each.title === title, { title, rows: [] });
      current = { rows, series: isSecure === "true" ? "tls" : "plain" };
    } else if (current !== undefined && line.split("|").length >= 3) {
      const name = line.slice(0, NAME_LENGTH).trim().replace(/^kv|^./, (start) => start.toUpperCase());
      foundOrAdded(current.rows, (each) => each.name === name, { name })[current.series] = comparisonOf(name, line);
    }
  }
  if (!sections.some(({ rows }) => rows.length > 0)) {
    throw new Error("this is no output of `deno task bench jetstream`");
  }
  return sections;
}

function foundOrAdded<T>(list: T[], matches: (each: T) => boolean, added: T): T {
  if (!list.some(matches)) list.push(added);
  return list.find(matches) ?? added;
}

function comparisonOf(name: string, line: string): Comparison {
  const rounds = [...line.matchAll(/ (\d+)\/(\d+)/g)].map(([, ours, peer]) => [Number(ours), Number(peer)] as const);
  if (rounds.length === 0 || rounds.flat().includes(0)) {
    throw new Error(`a run of "${name}" has failed; run the benchmark again`);
  }
  return {
    rates: rounds.map(([ours]) => ours).sort((a, b) => a - b),
    ratios: rounds.map(([ours, peer]) => ours / peer).sort((a, b) => a - b),
  };
}

/** Such a workload measures latency only. */
function hasFixedRate({ name }: Row): boolean {
  return name.endsWith("/s");
}

export function tableOf({ title, rows }: Section): string {
  const lines = rows.map((row) => [
    row.name,
    ...SERIES.flatMap(([series]) => {
      if (row[series] === undefined) return ["", ""];
      return [withRange(row[series].rates), hasFixedRate(row) ? "" : withRange(row[series].ratios)];
    }),
  ]);
  const head = ["Workload", "Per second", "Ratio", "TLS: per second", "Ratio"];
  return `${title}:\n\n${[head, head.map(() => "-"), ...lines].map((cells) => `| ${cells.join(" | ")} |\n`).join("")}`;
}

function median(sorted: readonly number[]): number {
  return sorted[sorted.length >> 1] ?? NaN;
}

function withRange(sorted: readonly number[]): string {
  return `${rounded(median(sorted))} (${rounded(Math.min(...sorted))}–${rounded(Math.max(...sorted))})`;
}

function rounded(value: number): string {
  return value.toLocaleString("en-US", { maximumSignificantDigits: 2 });
}

export function chartOf(sections: readonly Section[]): string {
  const xOf = (ratio: number) => Math.round(PARITY_X + DOUBLING * Math.max(-2, Math.min(5, Math.log2(ratio))));
  const text = (x: number, y: number, content: string, style = "") =>
    `<text x="${x}" y="${y}" ${style}>${content}</text>`;
  const marks: string[] = [];
  let y = 2 * ROW_HEIGHT;
  for (const { title, rows } of sections) {
    marks.push(text(10, y += 1.5 * ROW_HEIGHT, title, `font-weight="bold"`));
    for (const row of rows.filter((each) => !hasFixedRate(each))) {
      marks.push(text(10, y += ROW_HEIGHT, row.name));
      SERIES.forEach(([series, , color], place) => {
        if (row[series] === undefined) return;
        const ratio = median(row[series].ratios);
        const [x, top] = [xOf(ratio), y - 16 + place * (BAR_HEIGHT + 1)];
        const box = `x="${Math.min(x, PARITY_X)}" y="${top}" width="${Math.abs(x - PARITY_X)}" height="${BAR_HEIGHT}"`;
        const label = text(Math.max(x, PARITY_X) + 5, top + 10, withRange(row[series].ratios), `font-size="11"`);
        marks.push(`<rect ${box} fill="${color}"/>`, label);
      });
    }
  }
  const height = y + ROW_HEIGHT;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" font-family="sans-serif" font-size="13">`,
    `<rect width="${WIDTH}" height="${height}" fill="white"/>`,
    text(10, ROW_HEIGHT, "Throughput divided by that of nats-server with sync_interval: always", `font-weight="bold"`),
    ...SERIES.flatMap(([, label, color], place) => [
      `<circle cx="${15 + 110 * place}" cy="${2 * ROW_HEIGHT - 4}" r="5" fill="${color}"/>`,
      text(25 + 110 * place, 2 * ROW_HEIGHT, label),
    ]),
    ...TICKS.flatMap((tick) => [
      text(xOf(tick), 2 * ROW_HEIGHT, `${tick}`, `text-anchor="middle"`),
      `<path d="M${xOf(tick)} ${2 * ROW_HEIGHT + 6}V${y + 10}" stroke="${tick === 1 ? "#333" : "#e4e4e4"}"/>`,
    ]),
    ...marks,
    "</svg>\n",
  ].join("\n");
}

if (import.meta.main) {
  const [input, chart] = Deno.args;
  if (input === undefined || chart === undefined) {
    console.error("usage: bench_chart.ts <output of `deno task bench jetstream`> <chart.svg>");
    Deno.exit(2);
  }
  const sections = readResults(Deno.readTextFileSync(input));
  Deno.writeTextFileSync(chart, chartOf(sections));
  console.log(sections.map(tableOf).join("\n"));
}
