/**
 * Runs one server as a process: log, monitoring listener, signals, files and exit code.
 * Knows the system through src/system/, the options, and how to start a server.
 * Must not know what the server does, only that it starts, serves pages, reloads and stops.
 */
export { openServerLog } from "./logging.ts";
export { ProcessFiles } from "./process_files.ts";
export { configurationProblems, configurationWarnings } from "./check.ts";
export { hostOf, systemWith } from "./host.ts";
export { runProcess } from "./run.ts";
export { signalServer } from "./signal_command.ts";
