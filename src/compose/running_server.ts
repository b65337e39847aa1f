/** The interfaces between a running server and its host process. */
import type { Options } from "../config/mod.ts";
import type { Page } from "../protocol/json/json_page.ts";
import type { Awaitable } from "../protocol/units.ts";
import type { Registry, System } from "./registry.ts";

/** Where the monitoring pages are served. */
export interface MonitorListener {
  readonly url: string;
  /** Switches to a changed certificate. */
  reload?(nats: Options["nats"]): Promise<void>;
  close(): Promise<void>;
}

/** What the process that runs a server provides. */
export interface Host {
  readonly system: System;
  /** The available plugins; the built-in ones by default. */
  readonly registry?: Registry;
  /** The runtime's version, e.g. `deno2.9.6`, shown where the Go server shows its Go version. */
  readonly runtime: string;
  /** Where a nats-server without a `store_dir` would have left its streams. Absent: nobody looks there. */
  readonly defaultStoreDir?: string;
  /** Open file descriptors and their limit; zeros where unknown. */
  readonly openFiles: () => { open: number; max: number };
  /** Opens the monitoring listener once pages can be served. Resolves with `undefined` if monitoring is off. */
  readonly monitor: (
    page: (path: string, query: URLSearchParams, address?: string) => Awaitable<Page | undefined>,
  ) => Promise<MonitorListener | undefined>;
  /** Reads the configuration again, as on SIGHUP. Rejects with the reason for a refusal. Absent: nothing can. */
  readonly reload?: () => Promise<void>;
  /** The server has failed and stopped serving; the process should exit with `code`. */
  readonly onFatal: (reason: string, code: number) => void;
}

/** A running server. */
export interface RunningServer {
  /** Where NATS clients connect. */
  readonly url: string;
  /** Where other NATS servers connect; empty when they cannot. */
  readonly routeUrl: string;
  /** Where browsers connect, e.g. `wss://0.0.0.0:443`; empty when they cannot. */
  readonly webSocketUrl: string;
  /** Where leaf nodes connect; empty when they cannot. */
  readonly leafUrl?: string;
  /** Where MQTT clients connect, e.g. `mqtt://0.0.0.0:1883`; empty when they cannot. */
  readonly mqttUrl: string;
  /** Where the monitoring pages are; empty when they are not served. */
  readonly monitorUrl: string;
  readonly serverId: string;
  /**
   * Returns a monitoring page, or `undefined` for an unknown path. Streaming pages wait until the store has been read.
   * `address`: the server's address as the client named it.
   */
  page(path: string, query: URLSearchParams, address?: string): Awaitable<Page | undefined>;
  /** Applies the options that can change at run time. If it cannot enable JetStream, it removes that from `options`. */
  reload(options: Options): Promise<void>;
  /** Makes `doctor` report that the configuration file is not in effect, until the next reload. */
  reloadFailed?(): void;
  /** Gradually closes NATS clients while it keeps serving; resolves when none is left. */
  lameDuck(): Promise<void>;
  /** Shuts down gracefully. Idempotent. */
  stop(): Promise<void>;
}
