/** The options of one MQTT bridge. */
import type { OptionRow } from "./option_row.ts";

const BRIDGE = { group: "nats.mqtt.bridges", kind: "special" } as const;
const LIST = { ...BRIDGE, type: "string or list", defaultText: "none" } as const;

export const bridgeRows: readonly OptionRow[] = [
  {
    ...LIST,
    keys: ["url", "urls"],
    help: "`mqtt://`, `mqtts://`, `ws://` or `wss://`. Several are tried in turn, and must lead to the same broker",
    defaultText: "required",
  },
  { ...BRIDGE, keys: ["user", "username"], help: "User name at the remote", defaultText: "none" },
  { ...BRIDGE, keys: ["password", "pass"], help: "Password at the remote", defaultText: "none" },
  { ...BRIDGE, keys: ["client_id"], help: "Names the bridge's session at the remote", defaultText: "the user" },
  {
    ...BRIDGE,
    keys: ["prefix"],
    help: "Added to each topic on the way out, and removed on the way in. It ends with `/`",
    defaultText: "none",
  },
  { ...LIST, keys: ["out"], help: "Local topic filters whose messages are queued for the remote" },
  { ...LIST, keys: ["in"], help: "Local topic filters whose messages are taken from the remote" },
  { ...LIST, keys: ["streams"], help: "Streams and STAN channels that are forwarded" },
  { ...LIST, keys: ["skip"], help: "Local topic filters whose messages are dropped from the queue instead of sent" },
  { ...BRIDGE, keys: ["status"], help: "The remote's topic on which this host reports itself", defaultText: "none" },
  { ...BRIDGE, type: "size", keys: ["max_bytes"], help: "Size of the queue", defaultText: "1GB" },
  {
    ...BRIDGE,
    keys: ["discard"],
    help: "A full queue refuses `new` messages, or drops `old` ones",
    defaultText: "new",
  },
  {
    ...BRIDGE,
    type: "integer",
    keys: ["qos"],
    help: "QoS on the line, 1 or 2. The remote's maximum applies too",
    defaultText: "2 with MQTT 5, else 1",
  },
  {
    ...BRIDGE,
    keys: ["protocol"],
    help: '`"5"` or `"3.1.1"`',
    defaultText: "5, or 3.1.1 if the remote refuses that",
  },
  {
    ...BRIDGE,
    type: "duration",
    keys: ["keep_alive"],
    help: "Time between pings on an idle line",
    defaultText: "60s",
  },
  {
    ...BRIDGE,
    type: "integer",
    keys: ["max_inflight"],
    help: "Unacknowledged messages on the line, up to 1024. The remote's maximum applies too",
    defaultText: "1024 with MQTT 5, else 20",
  },
  {
    ...BRIDGE,
    type: "size",
    keys: ["max_packet_size"],
    help: "A larger message is dropped. The remote's maximum applies too",
    defaultText: "unlimited",
  },
  {
    ...BRIDGE,
    type: "map",
    keys: ["tls"],
    help: "TLS settings, as above, and `alpn`: a protocol name or a list",
    defaultText: "the system's authorities",
  },
  {
    ...BRIDGE,
    type: "map",
    keys: ["proxy"],
    help: "An HTTP proxy: `url`, `username`, `password` and `timeout`",
    defaultText: "none",
  },
  { ...BRIDGE, keys: ["account"], help: "The local account", defaultText: "the one with JetStream" },
];
