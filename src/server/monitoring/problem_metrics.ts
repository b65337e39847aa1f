/** The metrics of what `doctor` reports: its findings, and the state of mirrors, sources, leaf remotes and MQTT queues. */
import type { Clock } from "../../ports/clock.ts";
import { SECOND } from "../../protocol/jetstream/mod.ts";
import { labelText } from "../../protocol/monitoring/metrics_text.ts";
import { bridgeMetrics } from "./bridge_reports.ts";
import { diagnose } from "./diagnosis.ts";
import { deviceMetrics } from "./device_reports.ts";
import { fleetMetrics } from "./fleet_reports.ts";
import { table } from "./metrics_table.ts";
import type { Monitored } from "./pages.ts";
import { unclaimedOf } from "../../streaming/mod.ts";

/** The most sources, and the most MQTT queues, in one response. Failing sources and full queues come first. */
const ROWS_MAX = 2048;

/** `address` is the value of the label `server_id`. */
export async function problemMetrics(server: Monitored, address: string, clock: Clock): Promise<string> {
  return await findingMetrics(server, address, clock) + sourceMetrics(server, address) +
    remoteMetrics(server, address) + queueMetrics(server, address) + unclaimedMetrics(server, address) +
    bridgeMetrics(server.mqtt?.status.bridges ?? [], address) +
    withheldMetrics(server, address) + fleetMetrics(server, address) +
    deviceMetrics(server, address);
}

function withheldMetrics({ withheld }: Monitored, address: string): string {
  const rows = Map.groupBy(
    withheld?.() ?? [],
    ({ account, recipient, sender: { consumer, stream } }) =>
      labelText({ account, consumer, recipient, server_id: address, stream }),
  );
  return table([...rows], ([labels]) => labels, [
    [
      "nss_withheld_msgs_total",
      "counter",
      "Deliveries and republished messages that a stream or the MQTT devices did not get",
      ([, senders]) => senders.reduce((sum, { count }) => sum + count, 0),
    ],
  ]);
}

function unclaimedMetrics({ streaming, leader, account: own }: Monitored, address: string): string {
  const rows = leader === "here"
    ? [...streaming.streams.values().filter((each) => unclaimedOf(each) > 0).take(ROWS_MAX)]
    : [];
  return table(
    rows,
    ({ stream: { account, config } }) =>
      labelText({ account: account || own, server_id: address, stream: config.name }),
    [
      ["nss_stream_missed_msgs_total", "counter", "Jobs that limits have removed without a consumer", unclaimedOf],
    ],
  );
}

async function findingMetrics(server: Monitored, address: string, clock: Clock): Promise<string> {
  const diagnosis = await diagnose(server, { name: "", consumer: "", isSystem: true }, clock);
  const problems = "findings" in diagnosis ? diagnosis.findings.filter(({ level }) => level !== "notice") : [];
  const groups = Map.groupBy(problems, ({ about, code }) => labelText({ about, code, server_id: address }));
  return table([...groups], ([labels]) => labels, [
    ["nss_problem", "gauge", "Errors and warnings that doctor reports", ([, findings]) => findings.length],
  ]) + table([problems], () => labelText({ server_id: address }), [
    ["nss_server_problems", "gauge", "Their total", ({ length }) => length],
  ]);
}

function sourceMetrics({ streaming, jetstream, leader, account: own }: Monitored, address: string): string {
  if (jetstream === undefined || leader !== "here") return "";
  const all = [...streaming.streams.values()].flatMap((channel) => {
    const { account, config: { name: stream } } = channel.stream;
    // A stream can have several sources from one origin, with different filters.
    const seen = new Map<string, number>();
    return jetstream.sources(channel).map((state) => {
      const origin = { api: state.external?.api ?? "", source: state.name };
      const key = labelText(origin);
      const index = seen.get(key) ?? 0;
      seen.set(key, index + 1);
      return {
        ...state,
        labels: { account: account || own, ...origin, index: `${index}`, server_id: address, stream },
      };
    });
  });
  const rows = all.sort((a, b) => Number(b.error !== undefined) - Number(a.error !== undefined)).slice(0, ROWS_MAX);
  return table(rows, ({ labels }) => labelText(labels), [
    ["nss_source_lag_messages", "gauge", "Messages that a mirror or source lagged at its last contact", (s) => s.lag],
    [
      "nss_source_last_contact_seconds",
      "gauge",
      "Time since its last contact with the origin; absent before the first",
      ({ active }) => active < 0 ? undefined : active / SECOND,
    ],
    [
      "nss_source_error_code",
      "gauge",
      "JetStream's code of the error that stops it, 0 without one",
      ({ error }) => error?.err_code ?? 0,
    ],
  ]);
}

function remoteMetrics({ leaves }: Monitored, address: string): string {
  const remotes = (leaves?.remotes() ?? []).map(({ account, name, error }, index) => (
    { error, labels: { account, index: `${index}`, remote: name, server_id: address } }
  ));
  return table(remotes, ({ labels }) => labelText(labels), [
    ["nss_leaf_remote_connected", "gauge", "1 while a leaf remote works", ({ error }) => Number(error === undefined)],
  ]) + table(remotes, ({ labels, error = "" }) => labelText({ ...labels, error }), [
    ["nss_leaf_remote_error", "gauge", "Its last error, in a label", ({ error }) => error === undefined ? error : 1],
  ]) + table(leaves === undefined ? [] : [leaves.drops], () => labelText({ server_id: address }), [
    ["nss_leaf_dropped_total", "counter", "Messages that leaf connections have dropped", ({ total }) => total],
  ]);
}

function queueMetrics({ mqtt }: Monitored, address: string): string {
  const all = mqtt?.status.accounts.flatMap(({ account, fullQueues }) =>
    fullQueues.map((each) => ({ ...each, account }))
  );
  const rows = all?.sort((a, b) => Number(b.isFull) - Number(a.isFull)).slice(0, ROWS_MAX) ?? [];
  return table(rows, ({ account, clientId }) => labelText({ account, client_id: clientId, server_id: address }), [
    ["nss_mqtt_queue_full", "gauge", "1 for a full queue, 0 for a nearly full one", ({ isFull }) => Number(isFull)],
    ["nss_mqtt_queue_missed_total", "counter", "Messages that this queue has missed", ({ missed }) => missed],
  ]);
}
