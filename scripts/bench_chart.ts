/**
 * Draws the ratios of `deno task bench jetstream` as an SVG chart, and prints its figures as Markdown tables.
 * Usage: `deno run -A scripts/bench_chart.ts <the benchmark's output> docs/performance.svg`
 */

interface Figures {
  readonly rate: number;
  readonly cpu: number;
  readonly p50: number;
  readonly p99: number;
}

interface Row {
  readonly name: string;
  readonly ours: Figures;
  /** nats-server with `sync_interval: always`. */
  readonly fsync: Figures;
  /** nats-server with its defaults. */
  readonly usual: Figures;
}

interface Section {
  readonly title: string;
  readonly rows: Row[];
}

/** The benchmark pads a workload's name to this length. */
const NAME_LENGTH = 32;
const WIDTH = 760, ROW_HEIGHT = 22;
/** The scale is logarithmic: the position of ratio 1, and the distance between a ratio and its double. */
const PARITY_X = 370, DOUBLING = 66;
const TICKS = [0.25, 0.5, 1, 2, 4, 8, 16, 32];

/** Throws if the output has no results, or if a run has failed. */
export function readResults(output: string): Section[] {
  const sections: Section[] = [];
  for (const line of output.split("\n")) {
    const nodes = /^(\d+) node\(s\); per second/.exec(line)?.[1];
    if (nodes !== undefined) sections.push({ title: nodes === "1" ? "Standalone" : `${nodes} nodes`, rows: [] });
    else if (line.split("|").length === 4) sections.at(-1)?.rows.push(rowOf(line));
  }
  if (!sections.some(({ rows }) => rows.length > 0)) {
    throw new Error("this is no output of `deno task bench jetstream`");
  }
  return sections;
}

function rowOf(line: string): Row {
  const name = line.slice(0, NAME_LENGTH).trim().replace(/^kv|^./, (start) => start.toUpperCase());
  const figuresAt = (place: number): Figures => {
    const [rate = 0, cpu = 0, p50 = 0, p99 = 0] =
      line.slice(NAME_LENGTH).split("|")[place]?.trim().split(/ +/).map(Number) ?? [];
    if (!(rate > 0)) throw new Error(`a run of "${name}" has failed; run the benchmark again`);
    return { rate, cpu, p50, p99 };
  };
  return { name, ours: figuresAt(0), usual: figuresAt(1), fsync: figuresAt(2) };
}

/** Such a workload measures latency only. */
function hasFixedRate({ name }: Row): boolean {
  return name.endsWith("/s");
}

export function tableOf({ title, rows }: Section): string {
  const lines = rows.map((row) => {
    const { name, ours, fsync, usual } = row;
    const ratios = [fsync, usual].map(({ rate }) => hasFixedRate(row) ? "" : (ours.rate / rate).toFixed(2));
    const all = (figure: keyof Figures, digits: number) =>
      ours[figure] === 0 ? "" : [ours, fsync, usual].map((each) => each[figure].toFixed(digits)).join(" / ");
    const rate = ours.rate.toLocaleString("en-US", { maximumSignificantDigits: 3 });
    return [name, rate, ...ratios, all("cpu", 0), all("p50", 1), all("p99", 1)];
  });
  const head = ["Workload", "Per second", "Ratio to fsync", "Ratio to default", "CPU, µs", "p50, ms", "p99, ms"];
  return `${title}:\n\n${[head, head.map(() => "-"), ...lines].map((cells) => `| ${cells.join(" | ")} |\n`).join("")}`;
}

export function chartOf(sections: readonly Section[]): string {
  const xOf = (ratio: number) => Math.round(PARITY_X + DOUBLING * Math.max(-2, Math.min(5, Math.log2(ratio))));
  const text = (x: number, y: number, content: string, style = "") =>
    `<text x="${x}" y="${y}" ${style}>${content}</text>`;
  const marks: string[] = [];
  let y = 2 * ROW_HEIGHT;
  for (const { title, rows } of sections) {
    marks.push(text(10, y += 1.5 * ROW_HEIGHT, title, `font-weight="bold"`));
    for (const { name, ours, fsync } of rows.filter((row) => !hasFixedRate(row))) {
      const ratio = ours.rate / fsync.rate;
      const x = xOf(ratio);
      const place = `x="${Math.min(x, PARITY_X)}" y="${(y += ROW_HEIGHT) - 12}" width="${Math.abs(x - PARITY_X)}"`;
      marks.push(
        text(10, y, name),
        `<rect ${place} height="15" fill="${ratio < 1 ? "#d9822b" : "#2b7bba"}"/>`,
        text(Math.max(x, PARITY_X) + 5, y, ratio.toFixed(2)),
      );
    }
  }
  const height = y + ROW_HEIGHT;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" font-family="sans-serif" font-size="13">`,
    `<rect width="${WIDTH}" height="${height}" fill="white"/>`,
    text(10, ROW_HEIGHT, "Throughput divided by that of nats-server with sync_interval: always", `font-weight="bold"`),
    ...TICKS.flatMap((tick) => [
      text(xOf(tick), 2 * ROW_HEIGHT, `${tick}`, `text-anchor="middle"`),
      `<path d="M${xOf(tick)} ${2 * ROW_HEIGHT + 6}V${y + 8}" stroke="${tick === 1 ? "#333" : "#e4e4e4"}"/>`,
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
