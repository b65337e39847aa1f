/** Rows of flags about this process: files to read, requests for information, signals. */
import type { OptionRow } from "./option_row.ts";

export const processRows: readonly OptionRow[] = [
  {
    section: "Embedded NATS Server Options",
    field: "process.configFile",
    default: "",
    kind: "string",
    flags: ["c", "config"],
    help: "Configuration file; also holds the streaming options unless `-sc` is given",
  },
  {
    section: "Streaming Server Options",
    field: "process.streamingConfigFile",
    default: "",
    kind: "string",
    flags: ["sc", "stan_config"],
    help: "Streaming configuration file; also holds the NATS options unless `-c` is given",
  },
  {
    field: "process.strict",
    default: false,
    kind: "bool",
    flags: ["t"],
    help:
      "Treat NATS configuration warnings and ignored security keys as errors, and start if there are none; requires `-c`",
    section: "Common Options",
  },
  {
    kind: "bool",
    flags: ["restore_mode"],
    help: "Start for a `restore`: without declared streams, MQTT, WebSocket and leaf connections",
    section: "Common Options",
    defaultText: "false",
  },
  {
    kind: "bool",
    section: "Common Options",
    flags: ["check"],
    help: "Validate the flags and the configuration file, and exit; any warning is an error",
    defaultText: "false",
  },
  {
    kind: "string",
    section: "Streaming Server Options",
    flags: ["sl", "signal"],
    placeholder: "<signal>[=<pid>]",
    help: "Send a signal to a running server: stop, quit, reopen, reload, term, ldm",
    defaultText: "none",
  },
  {
    kind: "bool",
    section: "Common Options",
    flags: ["h", "help"],
    help: "Show the commands and the common options",
    defaultText: "false",
  },
  {
    kind: "bool",
    section: "Common Options",
    flags: ["help_all", "help-all"],
    help: "Show every option",
    defaultText: "false",
  },
  {
    kind: "bool",
    section: "Common Options",
    flags: ["v", "version"],
    help: "Show the version; with `-js`, the NATS version that JetStream clients see",
    defaultText: "false",
  },
  {
    kind: "bool",
    section: "Common Options",
    flags: ["help_tls"],
    help: "Show how to configure TLS",
    defaultText: "false",
  },
];
