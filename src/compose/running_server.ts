/** A server as its process sees it, and the process as the server sees it. */
import type { Options } from "../config/mod.ts";
import type { Page } from "../protocol/json_page.ts";
import type { Awaitable } from "../protocol/units.ts";
import type { Registry, System } from "./registry.ts";

/** Where the monitoring pages are served. */
export interface MonitorListener {
  readonly url: string;
  /** Takes over a certificate that has changed. */
  reload?(nats: Options["nats"]): Promise<void>;
  close(): Promise<void>;
}

/** What the process that runs a server provides. */
export interface Host {
  readonly system: System;
  /** The parts to choose from; the built-in ones unless given. */
  readonly registry?: Registry;
  /** What the pages name where the reference names its Go version, e.g. `deno2.9.6`. */
  readonly runtime: string;
  /** Where a nats-server without a `store_dir` would have left its streams. Absent: nobody looks there. */
  readonly defaultStoreDir?: string;
  /** Open file descriptors and their limit; zeros where unknown. */
  readonly openFiles: () => { open: number; max: number };
  /** Opens the monitoring listener, once pages can be answered; `undefined` where none is wanted. */
  readonly monitor: (
    page: (path: string, query: URLSearchParams, address?: string) => Awaitable<Page | undefined>,
  ) => Promise<MonitorListener | undefined>;
  /** Reads the configuration again, as on SIGHUP. Rejects with the reason for a refusal. Absent: nothing can. */
  readonly reload?: () => Promise<void>;
  /** The server has failed and fallen silent; the process should end with `code`. */
  readonly onFatal: (reason: string, code: number) => void;
}

/** A server that runs. */
export interface RunningServer {
  /** Where NATS clients connect. */
  readonly url: string;
  /** Where other NATS servers connect; empty when they cannot. */
  readonly routeUrl: string;
  /** Where browsers connect, e.g. `wss://0.0.0.0:443`; empty when they cannot. */
  readonly webSocketUrl: string;
  /** Where the monitoring pages are; empty when they are not served. */
  readonly monitorUrl: string;
  readonly serverId: string;
  /** A monitoring page; `undefined` for a path that is none. Streaming pages wait until the store is read. `address`: what
   * was asked, as the client named it. */
  page(path: string, query: URLSearchParams, address?: string): Awaitable<Page | undefined>;
  /** Takes over options that can change while running. */
  reload(options: Options): Promise<void>;
  /** Sends NATS clients to other servers, a few at a time, while it serves on; resolves when all are gone. */
  lameDuck(): Promise<void>;
  /** Stops in order. Idempotent. */
  stop(): Promise<void>;
}
