/** The pid file and the ports file. As in the Go server, neither is written with an external NATS server. */
import { openErrorText, type Options } from "../config/mod.ts";
import type { Log } from "../ports/log.ts";
import { StartFailed } from "../protocol/errors.ts";
import type { RunningServer } from "../compose/mod.ts";
import { hostPort } from "../protocol/addresses.ts";
import {
  isAnyHost,
  isRunning,
  machineAddresses,
  processId,
  programName,
  readText,
  removeFile,
  writeText,
  writeTextAtomically,
} from "../system/mod.ts";

/** Permission bits before the umask. */
const PID_FILE_MODE = 0o660;

export class ProcessFiles {
  readonly #log: Log;
  #options: Options;
  #portsFile: string | undefined;
  #hasPid = false;

  constructor(options: Options, log: Log) {
    this.#options = options;
    this.#log = log;
  }

  /** Writes the pid file before any port opens, unless it names a running process: this may be a second server. */
  starting(): void {
    const { pidFile } = this.#options.nats;
    let owner = 0;
    if (pidFile !== "") attempt(pidFile, () => owner = Number(readText(pidFile)));
    this.#hasPid = !isRunning(owner) && this.#writePid() === undefined;
  }

  /** The port is bound, so the pid file is this server's. Throws StartFailed: an operator needs it to stop the server. */
  listening(): void {
    const problem = this.#hasPid ? undefined : this.#writePid();
    if (problem !== undefined) throw new StartFailed(problem, 1, { isWholeLine: true });
  }

  /** Writes the ports file atomically, because launchers poll for it. A failure is only logged. */
  started(server: RunningServer): void {
    const { nats, streaming } = this.#options;
    if (streaming.natsServer !== "" || nats.portsFileDir === "") return;
    const path = `${nats.portsFileDir}/${programName()}_${processId}.ports`;
    const ports = {
      nats: everyUrl(server.url, nats.host),
      ...(server.monitorUrl === "" ? {} : { monitoring: everyUrl(server.monitorUrl, nats.httpHost) }),
      ...(server.routeUrl === "" ? {} : { cluster: everyUrl(server.routeUrl, nats.cluster.host) }),
      ...(server.mqttUrl ? { mqtt: everyUrl(server.mqttUrl, nats.mqtt?.host ?? "") } : {}),
      ...(server.webSocketUrl === "" ? {} : { websocket: everyUrl(server.webSocketUrl, nats.webSocket.host) }),
    };
    const problem = attempt(path, () => writeTextAtomically(path, JSON.stringify(ports)));
    if (problem === undefined) this.#portsFile = path;
    else this.#log.error(`Error writing ports file (${path}): ${problem}`);
  }

  /** Applies changed options. */
  reloaded(options: Options, server: RunningServer): void {
    const before = this.#options.nats;
    this.#options = options;
    if (options.nats.pidFile !== before.pidFile) {
      const problem = this.#writePid();
      if (problem !== undefined) this.#log.error(problem);
    }
    if (options.nats.portsFileDir === before.portsFileDir) return;
    this.stopped();
    this.started(server);
  }

  /** Removes the ports file. The pid file stays. */
  stopped(): void {
    if (this.#portsFile !== undefined) removeFile(this.#portsFile);
    this.#portsFile = undefined;
  }

  /** Returns the error text, if any. */
  #writePid(): string | undefined {
    const { nats: { pidFile }, streaming } = this.#options;
    if (streaming.natsServer !== "" || pidFile === "") return undefined;
    const problem = attempt(pidFile, () => writeText(pidFile, String(processId), PID_FILE_MODE));
    return problem === undefined ? undefined : `Could not write pidfile: ${problem}`;
  }
}

function attempt(path: string, write: () => void): string | undefined {
  try {
    write();
    return undefined;
  } catch (error) {
    return openErrorText(path, error).replace(/^read /, "open ");
  }
}

/** Returns the URL for each local address if `host` is a wildcard. */
function everyUrl(url: string, host: string): readonly string[] {
  const [, scheme, port] = /^(\w+):\/\/.*:(\d+)$/.exec(url) ?? [];
  if (!isAnyHost(host) || port === undefined) return [url];
  return machineAddresses().map((address) => `${scheme}://${hostPort(address, Number(port))}`);
}
