/** Reports the consumers and streams whose messages a stream or an MQTT device does not get, because of their reach. */
import type { Withheld } from "../../ports/withheld_messages.ts";
import { qualifiedName, STREAMING_ACCOUNT } from "../../protocol/jetstream/account_channels.ts";
import { destinationSetting } from "../../protocol/jetstream/mod.ts";
import type { Finding } from "../../protocol/monitoring/diagnosis.ts";
import { reapplyCommand } from "../../protocol/monitoring/remedies.ts";
import type { Millis } from "../../protocol/units.ts";
import type { Monitored } from "./pages.ts";
import { counted } from "./wording.ts";

/** This server cannot see the remedy of another server's sender. */
const REMOTE_TIME: Millis = 3_600_000;

/** `isIncluded` selects the recipients' accounts by name. */
export function diagnoseWithheld(server: Monitored, isIncluded: (account: string) => boolean): Finding[] {
  return (server.withheld?.() ?? []).filter((row) => isIncluded(row.account) && persists(server, row)).map(findingOf);
}

function persists({ streaming, monotonic, account: own }: Monitored, row: Withheld): boolean {
  const { sender: { local, consumer }, account, recipient, at } = row;
  const name = qualifiedName(account === own ? STREAMING_ACCOUNT : account, recipient);
  if (recipient !== "" && !streaming.streams.has(name)) return false;
  if (local === undefined) return monotonic - at < REMOTE_TIME;
  const channel = streaming.channels.get(local.channel);
  const config = consumer === "" ? channel?.stream?.config : channel?.consumers.get(consumer)?.config;
  return config !== undefined && destinationSetting(config) === local.setting;
}

function findingOf({ sender: { stream, consumer, local }, account, recipient, count }: Withheld): Finding {
  const isConsumer = consumer !== "";
  const edit = reapplyCommand(stream, consumer);
  const who = recipient === "" ? "MQTT devices" : `The stream ${JSON.stringify(recipient)}`;
  const destination = isConsumer ? "deliver subject" : "republish destination";
  return {
    code: "withheld",
    level: "warning",
    about: `${isConsumer ? `consumer ${JSON.stringify(consumer)} of ` : ""}stream ${JSON.stringify(stream)}` +
      (local === undefined ? " of another server" : ""),
    cause:
      `${who} of account ${JSON.stringify(account)} did not get ${counted(count, "message", "messages")} from it. ` +
      `The user who configured it may not publish to its ${destination}.`,
    remedy: `If they should arrive, apply its configuration again as a user who may publish there, or run ${edit} as ` +
      `such a user. If not, change the ${destination}.` +
      (local === undefined ? " This warning ends an hour after the last such message." : ""),
  };
}
