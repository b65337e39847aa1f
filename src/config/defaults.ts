/** The options of a start without flags and files. */
import { required } from "../protocol/assert.ts";
import type { NatsLeafRemote, NatsMqttOptions, NatsTlsOptions } from "./nats_options.ts";
import type { Options } from "./options.ts";
import { OPTION_ROWS, setField } from "./rows/mod.ts";

/** Returns a new object that the caller may modify. Values that are filled in at start are still 0 or empty. */
export function defaultOptions(): Options {
  const options = fieldsWithoutRows() as Options;
  for (const row of OPTION_ROWS) {
    if (row.field === undefined || !("default" in row)) continue;
    const zero = typeof row.default === "string" ? "" : 0;
    const value = row.zeroIsDefault ? zero : row.default;
    setField(options, row.field, Array.isArray(value) ? [...value] : value);
  }
  return options;
}

type Parts<T> = { [K in keyof T]?: T[K] extends readonly unknown[] ? T[K] : Parts<T[K]> };

/** These fields are derived from other options, or set by a key that sets several. */
function fieldsWithoutRows(): Parts<Options> {
  return {
    streaming: { cluster: { leastNodes: 0 } },
    nats: {
      configFile: "",
      httpHost: "",
      tls: undefined,
      nkeys: [],
      operators: { strictKeys: [], systemAccounts: [] },
      jetstreamUnused: [],
      cluster: { tls: undefined },
      webSocket: { tls: undefined },
      mqtt: { tls: undefined },
      leafNodes: { tls: undefined },
    },
  };
}

export function mqttDefaults(): NatsMqttOptions {
  return required(defaultOptions().nats.mqtt, "the defaults of MQTT");
}

/** Returns a `tls` block with all defaults. */
export function emptyTls(): NatsTlsOptions {
  return {
    certFile: "",
    keyFile: "",
    caFile: "",
    insecure: false,
    verify: false,
    verifyAndMap: false,
    verifyCertAndCheckKnownUrls: false,
    cipherSuites: [],
    curvePreferences: [],
    timeout: 0,
    connectionRateLimit: 0,
    pinnedCerts: [],
    handshakeFirst: false,
  };
}

/** Returns a remote with all defaults. */
export function emptyRemote(): NatsLeafRemote {
  return {
    urls: [],
    inOrder: false,
    account: "",
    credentials: "",
    nkeySeed: "",
    tls: undefined,
    hub: false,
    denyImports: [],
    denyExports: [],
    disabled: false,
    unused: [],
  };
}
