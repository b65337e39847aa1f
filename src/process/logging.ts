/** Selects the log's destination: a file, else a remote syslog, else the local syslog, else the terminal. */
import { type Options, syslogTarget } from "../config/mod.ts";
import {
  fileSink,
  type LogSettings,
  type LogSink,
  processId,
  programName,
  ServerLog,
  terminalSink,
} from "../system/mod.ts";

/** Rejects with the operator's text when the log's destination cannot be opened. */
export async function openServerLog(options: Options): Promise<ServerLog> {
  return new ServerLog(await logSettings(options));
}

/** Rejects with the operator's text when the destination cannot be opened. */
export async function logSettings(options: Options): Promise<LogSettings> {
  const { nats, streaming } = options;
  return {
    sink: await openSink(options),
    pid: processId,
    timestamps: nats.logtime,
    utc: nats.logtimeUtc,
    debug: nats.debug,
    trace: nats.trace,
    streamingDebug: streaming.debug,
    streamingTrace: streaming.trace,
  };
}

async function openSink({ nats, streaming }: Options): Promise<LogSink> {
  const { logFile: path, logSizeLimit: sizeLimit, logMaxFiles: maxFiles } = nats;
  if (path !== "") return fileSink({ path, sizeLimit, maxFiles, pid: processId });
  const address = syslogTarget(nats);
  if (address === undefined) return terminalSink();
  const { openSyslog } = await import("../system/log/syslog.ts");
  return await openSyslog({ address, tag: streaming.syslogName || programName(), pid: processId });
}
