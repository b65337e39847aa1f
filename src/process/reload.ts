/** Reloads the configuration of a running server, on SIGHUP or a system request. Only NATS options can change. */
import type { Options, ReloadApplied, ReloadResult } from "../config/mod.ts";
import type { RunningServer } from "../compose/mod.ts";
import type { ServerLog } from "../system/mod.ts";
import { logSettings } from "./logging.ts";
import type { ProcessFiles } from "./process_files.ts";
import type { Awaitable } from "../protocol/units.ts";
import { messageOf } from "../protocol/errors.ts";

/** The last log line of a successful reload. */
const RELOADED = "Reloaded server configuration";

/** The line when the server uses an external NATS server and does no monitoring; a warning. */
const RELOAD_EXTERNAL = "STREAM: Reload supported only for embedded NATS Server's configuration";

export class Reloader {
  #inUse: Options;
  #last: Promise<string | undefined> = Promise.resolve(undefined);
  readonly #reread: (inUse: Options) => Awaitable<ReloadResult>;
  readonly #log: ServerLog;
  readonly #files: ProcessFiles;

  constructor(
    options: Options,
    reread: (inUse: Options) => Awaitable<ReloadResult>,
    { log, files }: { log: ServerLog; files: ProcessFiles },
  ) {
    this.#inUse = options;
    this.#reread = reread;
    this.#log = log;
    this.#files = files;
  }

  /**
   * Applies what can change and logs it. Resolves with the reason if the reload was refused; never rejects. Reloads run one
   * at a time, so that an earlier one cannot overwrite a later one.
   */
  reload(server: RunningServer): Promise<string | undefined> {
    return this.#last = this.#last.then(() => this.#reload(server));
  }

  async #reload(server: RunningServer): Promise<string | undefined> {
    const { streaming, nats } = this.#inUse;
    const isMonitored = nats.httpPort !== 0 || nats.httpsPort !== 0;
    if (streaming.natsServer !== "" && !isMonitored) {
      this.#log.nats.warn(RELOAD_EXTERNAL);
      return RELOAD_EXTERNAL;
    }
    try {
      const result = await this.#reread(this.#inUse);
      if (result.kind === "applied") return void await this.#apply(result, server);
      this.#log.nats.error(result.line);
      server.reloadFailed?.();
      return result.line;
    } catch (error) {
      const reason = `Reload: ${messageOf(error)}`;
      this.#log.streaming.error(reason);
      server.reloadFailed?.();
      return reason;
    }
  }

  async #apply({ options, reopensLog, warnings, lines }: ReloadApplied, server: RunningServer): Promise<void> {
    if (reopensLog) this.#log.change(await logSettings(options));
    this.#inUse = options;
    for (const warning of warnings) this.#log.streaming.warn(warning);
    await server.reload(options);
    this.#files.reloaded(options, server);
    for (const line of [...lines, RELOADED]) this.#log.nats.notice(line);
  }
}
