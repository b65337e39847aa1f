/** The types of `startServer`. Users of `testing.ts` type-check this file and whatever it imports. */
import type { Log } from "../ports/log.ts";
import type { ServerFlags } from "./server_flags.ts";

export interface ServerOptions extends ServerFlags {
  /** What a configuration file would hold, as its text or as an object. Flags take precedence. */
  readonly configuration?: string | object | undefined;
}

/** `console`, or a logger with its methods. */
export type ConsoleLog = Readonly<Record<"error" | "warn" | "info" | "debug", (text: string) => void>>;

export interface ServerSettings {
  /** Receives the log. Without it nothing is logged, unless `log`, `syslog` or `remote_syslog` is set. */
  readonly logger?: Log | ConsoleLog;
}

/** A server in this program. */
export interface StreamingServer extends AsyncDisposable {
  /** The client URL, with the actual port. With external NATS servers, their URLs. */
  readonly url: string;
  /** Where other NATS servers connect; empty when they cannot. */
  readonly routeUrl: string;
  /** Where MQTT clients connect, such as `mqtt://127.0.0.1:1883`; empty without an MQTT port. */
  readonly mqttUrl: string;
  /** Where WebSocket clients connect; empty without a `websocket` block. */
  readonly webSocketUrl: string;
  /** Where leaf nodes connect; empty without a port in the `leafnodes` block. */
  readonly leafUrl: string;
  /** Where the monitoring pages are; empty without `http_port` or `https_port`. */
  readonly monitorUrl: string;
  readonly serverId: string;
  /**
   * Resolves when the server has been stopped. Rejects with ServerFailed if it has stopped after a fatal
   * error; unhandled, that ends the program.
   */
  readonly ended: Promise<void>;
  /** Resolves when everything is stored and closed. Idempotent. */
  stop(): Promise<void>;
}
