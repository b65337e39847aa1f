/** The `gnatsd_` metrics: every number on the NATS server's pages, named after its JSON path. */
import { family, labelText, type MetricType, type Sample } from "../../protocol/monitoring/metrics_text.ts";

type Json = Readonly<Record<string, unknown>>;

/** The source pages, by their prefix in metric names. */
export const NATS_PAGES: Readonly<Record<string, string>> = {
  connz: "/connz",
  healthz: "/healthz",
  routez: "/routez",
  subsz: "/subsz",
  varz: "/varz",
};

/** Texts that become labels of a metric that is always 1, and times, which become milliseconds. */
const TEXTS = new Set(["server_id", "server_name", "version"]);
const TIMES = new Set(["start", "config_load_time"]);
/** Sums over the connections of a page. */
const SUMS = ["in_bytes", "in_msgs", "out_bytes", "out_msgs", "pending_bytes", "subscriptions"];
const UNTYPED = /_(in|out)_(bytes|msgs)$|_total$/;

/** `pages`: their contents by the names of {@link NATS_PAGES}. */
export function natsMetrics(pages: Readonly<Record<string, Json>>, serverId: string): string {
  const labels = labelText({ server_id: serverId });
  const found = new Map<string, Sample>();
  const visit = (values: Json, path: string) => {
    for (const [key, value] of Object.entries(values)) {
      const name = `${path}_${key}`.replace(/\W+/g, "_").replace(/_+/g, "_");
      if (name.endsWith("_")) continue;
      if (typeof value === "number") found.set(name, { labels, value });
      else if (typeof value === "string") {
        if (TIMES.has(key)) found.set(name, { labels, value: Date.parse(value) });
        else if (TEXTS.has(key)) found.set(name, { labels: labelText({ server_id: serverId, value }), value: 1 });
      } else if (typeof value === "object" && value !== null && !Array.isArray(value)) visit(value as Json, name);
    }
  };
  for (const [page, values] of Object.entries(pages)) {
    visit(page === "connz" ? summed(values) : values, `gnatsd_${page}`);
  }
  // `/healthz` reports its status as text, which becomes a number here.
  if (pages["healthz"] !== undefined) {
    found.set("gnatsd_healthz_status", { labels, value: pages["healthz"]["status"] === "ok" ? 0 : 1 });
  }
  return [...found].sort(([a], [b]) => a < b ? -1 : 1)
    .map(([name, sample]) => family(name, typeOf(name), helpOf(name), [sample])).join("");
}

function summed({ connections, server_id: _id, ...rest }: Json): Json {
  const rows = Array.isArray(connections) ? connections as Json[] : [];
  const sumOf = (key: string) => rows.reduce((sum, row) => sum + (typeof row[key] === "number" ? row[key] : 0), 0);
  return { ...rest, ...Object.fromEntries(SUMS.map((key) => [key, sumOf(key)])) };
}

/** These names predate the convention that only counters end in `_total`. */
function typeOf(name: string): MetricType {
  return UNTYPED.test(name) ? "untyped" : "gauge";
}

function helpOf(name: string): string {
  const [, page, ...rest] = name.split("_");
  return `${rest.join("_")} of /${page}`;
}
