/** The settings of an MQTT bridge, and the rules on its topic filters. A server needs them before it loads MQTT. */
import type { Millis } from "./units.ts";

/** The name of the user property with which a bridge's CONNECT asks a server of this kind to keep its order. */
export const BRIDGE_PROPERTY = "nss-bridge";
/** The most messages that a bridge has in flight. */
export const BRIDGE_WINDOW_MAX = 1_024;

export interface BridgeUrl {
  /** Without a query, which may hold a secret. For the log and for monitoring. */
  readonly name: string;
  readonly host: string;
  readonly port: number;
  readonly isSecure: boolean;
  /** The path and the query to request, for `ws://` and `wss://`. */
  readonly webSocketPath?: string;
}

/** `bridge_rows.ts` describes the settings. */
export interface BridgeSettings {
  readonly name: string;
  /** Empty in a configuration that leaves it to the default. */
  readonly account: string;
  readonly urls: readonly BridgeUrl[];
  readonly clientId: string;
  readonly user: string;
  readonly password: string;
  /** Empty, or it ends with a slash. */
  readonly prefix: string;
  /** Local topic filters. */
  readonly outbound: readonly string[];
  readonly inbound: readonly string[];
  readonly skipped: readonly string[];
  readonly streams: readonly string[];
  /** The remote's topic for this host's status. */
  readonly status?: string;
  readonly maxBytes: number;
  readonly discardsOld: boolean;
  readonly keepAlive: Millis;
  /** Absent: MQTT 5, unless the remote refuses that version. */
  readonly version?: 4 | 5;
  readonly qos?: 1 | 2;
  readonly maxInFlight?: number;
  readonly maxPacketSize?: number;
}

/** Returns the client id of the local session that holds a bridge's queue. */
export function sessionNameOf(bridge: string): string {
  return `$bridge/${bridge}`;
}

/** Whether some topic matches both filters. A topic is a filter too. */
export function filtersOverlap(a: string, b: string): boolean {
  if ((a.startsWith("$") && /^[+#]/.test(b)) || (b.startsWith("$") && /^[+#]/.test(a))) return false;
  const [left, right] = [a.split("/"), b.split("/")];
  for (let i = 0; i < Math.max(left.length, right.length); i++) {
    const [one, other] = [left[i], right[i]];
    if (one === "#" || other === "#") return true;
    if (one === undefined || other === undefined || (one !== other && one !== "+" && other !== "+")) return false;
  }
  return true;
}

type Filters = Pick<BridgeSettings, "prefix" | "outbound" | "inbound">;

/** Returns the first filter of `sender.outbound` whose messages the remote would pass to `receiver`, with that one's filter. */
export function echoOf(sender: Filters, receiver: Filters): readonly [out: string, into: string] | undefined {
  for (const out of sender.outbound) {
    const into = receiver.inbound.find((each) => filtersOverlap(sender.prefix + out, receiver.prefix + each));
    if (into !== undefined) return [out, into];
  }
}

/** Before MQTT 5 a subscription cannot leave out its own client's messages. Returns why the bridge needs that. */
export function loopWithoutMqtt5(bridge: Filters): string | undefined {
  const [out, into] = echoOf(bridge, bridge)?.map((filter) => JSON.stringify(filter)) ?? [];
  return out && `with MQTT 3.1.1, the messages of "out" ${out} would come back through "in" ${into}: ` +
      "use filters that do not overlap";
}
