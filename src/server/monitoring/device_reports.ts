/** The findings and the metrics of the troubles of MQTT devices. Each kind is one finding per account. */
import { type Trouble, TROUBLE_KINDS, type TroubleKind } from "../../protocol/monitoring/device_troubles.ts";
import type { Finding } from "../../protocol/monitoring/diagnosis.ts";
import { labelText } from "../../protocol/monitoring/metrics_text.ts";
import { table } from "./metrics_table.ts";
import type { Monitored } from "./pages.ts";
import { counted } from "./wording.ts";

const NAMED_MAX = 3;

const TEXTS: Readonly<Record<TroubleKind, readonly [cause: string, remedy: string]>> = {
  shared_id: ["Several devices keep taking a client id from each other", "Give each device its own client id."],
  denied_publish: [
    "Publishes are denied. Before MQTT 5 the device is not told, so they are lost",
    "Correct the device's topic, or allow it in acl_file or the user's permissions, and reload.",
  ],
  oversized: ["Packets are too large", "Send smaller messages, or raise max_payload."],
  refused_login: ["Logins are refused", "If that is your device, correct its password, or add its user and reload."],
  failed_handshake: ["TLS handshakes fail", "If that is your device, check its clock, its CA and its certificate."],
};

/** `isIncluded` selects the accounts by name. A stranger has none, and counts for the streaming account. */
export function diagnoseDevices(
  { mqtt, account: own }: Monitored,
  isIncluded: (account: string) => boolean,
): Finding[] {
  const troubles = mqtt?.troubles?.recent.filter(({ kind, account }) => kind in TEXTS && isIncluded(account || own)) ??
    [];
  const groups = Map.groupBy(troubles, ({ kind, account }) => JSON.stringify([kind, account]));
  return [...groups.values()].flatMap((group) => group[0] === undefined ? [] : findingOf(group[0], group));
}

function findingOf({ kind, account, isKnown }: Trouble, group: Trouble[]): Finding {
  const [cause, remedy] = TEXTS[kind];
  const named = group.sort((a, b) => b.count - a.count).slice(0, NAMED_MAX).map(troubleText);
  const more = group.length > NAMED_MAX ? `; and ${group.length - NAMED_MAX} more` : "";
  return {
    code: `device_${kind}`,
    level: isKnown ? "warning" : "notice",
    about: `MQTT devices${account === "" || account === "$G" ? "" : ` of account ${JSON.stringify(account)}`}`,
    cause: `${cause}: ${named.join("; ")}${more}.`,
    remedy: `${remedy} This finding ends 15 minutes after the last case.`,
  };
}

function troubleText({ kind, client, user, topic, host, text, count }: Trouble): string {
  const parts = Object.entries({ client, user, topic }).filter(([, value]) => value !== "")
    .map(([name, value]) => `${name} ${JSON.stringify(value)}`);
  const why = kind === "failed_handshake" ? ` (${text})` : "";
  return [...parts, `from ${host}${why}`, counted(count, "time", "times")].join(", ");
}

/** `address` is the value of the label `server_id`. Strangers get no series of their own. */
export function deviceMetrics({ mqtt, leader }: Monitored, address: string): string {
  const troubles = mqtt?.troubles;
  if (troubles === undefined) return "";
  const known = leader === "here" ? troubles.recent.filter(({ isKnown }) => isKnown) : [];
  const rows = Map.groupBy(
    known,
    ({ account, client, kind, topic, user }) =>
      labelText({ account, client_id: client, kind, server_id: address, topic, user }),
  );
  return table(TROUBLE_KINDS, (kind) => labelText({ kind, server_id: address }), [
    ["nss_mqtt_troubles_total", "counter", "Troubles of this node's devices", (kind) => troubles.totals.get(kind) ?? 0],
  ]) + table([...rows], ([labels]) => labels, [
    [
      "nss_mqtt_trouble",
      "gauge",
      "The cases of one device's recent trouble",
      ([, all]) => all.reduce((sum, { count }) => sum + count, 0),
    ],
  ]);
}
