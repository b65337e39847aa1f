/** Builds what a server needs from its process: system services, the log and the monitoring listener. */
import type { Options } from "../config/mod.ts";
import type { Files } from "../ports/files.ts";
import { type Log, silentLog } from "../ports/log.ts";
import { Histogram } from "../protocol/monitoring/histogram.ts";
import type { Host, System } from "../compose/mod.ts";
import {
  environment,
  openFiles,
  ownMemory,
  permittedHostName,
  reclaimMemory,
  resourceUsage,
  runtimeVersion,
  systemClock,
  systemCommands,
  systemFiles,
  systemNetwork,
  systemPasswordHasher,
  systemRandom,
} from "../system/mod.ts";
import { loadReports } from "../server/mod.ts";
import type { ProcessFiles } from "./process_files.ts";

export interface HostRequest {
  readonly options: Options;
  readonly log: { readonly streaming: Log; readonly nats: Log };
  readonly files: ProcessFiles;
  readonly onFatal: Host["onFatal"];
}

export function hostOf({ options, log, files, onFatal }: HostRequest): Host {
  const syncTimes = new Histogram();
  const system = {
    ...systemWith(systemFiles((took) => syncTimes.add(took / 1_000))),
    syncTimes,
    usage: resourceUsage,
    ownMemory,
    reclaimMemory,
    hostName: permittedHostName,
    log: log.streaming,
    natsLog: log.nats,
  };
  const embedded = options.streaming.natsServer === "";
  return {
    system,
    runtime: runtimeVersion,
    openFiles,
    async monitor(pages) {
      files.listening();
      for (const warning of pageLoginWarnings(options)) log.streaming.warn(warning);
      if (options.nats.httpPort === 0 && options.nats.httpsPort === 0) return undefined;
      // Loaded now, because the pages must also respond when no file can be opened.
      await loadReports();
      const { startMonitor } = await import("./monitor.ts");
      const PageLogin = options.streaming.pageLogin ? (await import("./page_login.ts")).PageLogin : undefined;
      const login = PageLogin && ((isSecure: boolean) => {
        const natsPage = async (path: string, query = "") => {
          const page = await pages(options.nats.httpBasePath.replace(/\/$/, "") + path, new URLSearchParams(query));
          return page?.status === 200 ? JSON.parse(page.body) : {};
        };
        const port = async () => (await natsPage("/varz")).port;
        const accountOf = async (cid: number) => {
          const [connection] = (await natsPage("/connz", `auth=1&cid=${cid}`)).connections ?? [];
          return connection?.cid === cid ? connection.account ?? "$G" : undefined;
        };
        return new PageLogin({ options, system, isSecure, port, accountOf });
      });
      return await startMonitor(options.nats, pages, {
        login,
        clock: system.clock,
        files: system.files,
        log: log.nats,
        embedded,
      });
    },
    onFatal,
  };
}

/** An external NATS server and an auth callout may know passwords that the configuration does not. */
export function pageLoginWarnings({ nats, streaming }: Options): string[] {
  if (!streaming.pageLogin || streaming.natsServer !== "" || nats.authCallout !== undefined) return [];
  const isPossible = nats.operators.keys.length > 0 || [nats, ...nats.users].some(({ password }) => password !== "");
  return isPossible ? [] : ["page_login is set, but nobody can sign in: configure a user with a password"];
}

/** Returns the system services for a command, without a log. */
export function systemWith(files: Files): System {
  return {
    clock: systemClock(),
    random: systemRandom(),
    environment,
    files,
    commands: systemCommands(),
    network: systemNetwork(),
    passwords: systemPasswordHasher(),
    log: silentLog,
    natsLog: silentLog,
  };
}
