/** The tracing headers that trigger latency tracking: Jaeger, both forms of B3, and W3C. */

/** Values by name, in HTTP's canonical spelling. */
type Headers = Readonly<Record<string, readonly string[]>>;

const B3 = ["X-B3-Sampled", "X-B3-Traceid", "X-B3-Parentspanid", "X-B3-Spanid"] as const;
/** A tracing header's line, with the line break before it. */
const OF_TRACING = /\r\n((?:uber|x-b3-|b3:|trace)[^]*?)(?=\r\n|$)/gi;
/** Further tracing headers are ignored. A measurement keeps them until the response arrives. */
const HEADERS_MAX = 1_000;

/** Returns the tracing headers if they ask for sampling. */
export function traceIn(block: string): Headers | undefined {
  const headers = headersIn(block);
  const first = (name: string) => headers.get(name)?.[0];
  const where = (test: (name: string) => boolean) =>
    Object.fromEntries(headers.entries().filter(([name]) => test(name)));
  const these = (...names: readonly string[]) => where((name) => names.includes(name));
  const jaeger = first("Uber-Trace-Id");
  if (jaeger !== undefined) {
    const isOfJaeger = (name: string) => name === "Uber-Trace-Id" || name.startsWith("Uberctx-");
    return /^[^:]*:[^:]*:[^:]*:[\da-f]?[13579bdf]$/i.test(jaeger) ? where(isOfJaeger) : undefined;
  }
  const sampled = first("X-B3-Sampled");
  if (sampled === "0") return undefined;
  if (sampled === "1" || headers.has("X-B3-Traceid")) return these(...B3);
  const b3 = first("B3");
  if (b3 !== undefined) return /^(0|[^-]*-[^-]*-0(-.*)?)$/.test(b3) ? undefined : these("B3");
  return /^[^-]*-[^-]*-[^-]*-01$/.test(first("Traceparent") ?? "") ? these("Traceparent", "Tracestate") : undefined;
}

function headersIn(block: string): Map<string, string[]> {
  const headers = new Map<string, string[]>();
  let count = 0;
  for (const [, line = ""] of block.matchAll(OF_TRACING)) {
    const colon = line.indexOf(":");
    if (colon <= 0) continue;
    if (++count > HEADERS_MAX) break;
    const name = line.slice(0, colon).toLowerCase().replace(/(^|-)[a-z]/g, (start) => start.toUpperCase());
    const values = headers.get(name) ?? [];
    values.push(line.slice(colon + 1).trim());
    headers.set(name, values);
  }
  return headers;
}
