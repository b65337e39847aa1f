/** The command: arguments → options → a server, until a signal ends it. What `deno compile` compiles. */
import { runCommand } from "./src/commands/mod.ts";
import { loadConfigPlugin, STORES } from "./src/compose/mod.ts";
import {
  configurationProblems,
  configurationWarnings,
  runProcess,
  signalServer,
  systemWith,
} from "./src/process/mod.ts";
import type { Options } from "./src/config/mod.ts";
import {
  applyRuntimeEnvironment,
  confirm,
  emptyRuntimeAuthorities,
  endWithWrapper,
  environment,
  exit,
  inputPieces,
  interrupted,
  pemChecks,
  print,
  printError,
  processArguments,
  readInput,
  readText,
  silenceDeprecations,
  sourceCommit,
  startOwnProgram,
  systemFiles,
  writeBytes,
} from "./src/system/mod.ts";

const io = { read: readText, env: environment, ...pemChecks, stores: STORES, sourceCommit };

async function main(): Promise<number> {
  silenceDeprecations();
  endWithWrapper();
  const commandIo = {
    print,
    printError,
    write: writeBytes,
    readInput,
    input: inputPieces,
    confirm,
    interrupted,
    environment,
    read: readText,
    files: systemFiles(),
    systemWith,
    startOwnProgram,
  };
  emptyRuntimeAuthorities();
  const command = runCommand(processArguments, commandIo);
  if (command !== undefined) return await command;
  applyRuntimeEnvironment();
  const config = await loadConfigPlugin(processArguments);
  const parsed = config.read(processArguments, io);
  if (parsed.kind === "exit") {
    print(parsed.stdout);
    printError(parsed.stderr);
    return parsed.code;
  }
  if (parsed.kind === "signal") {
    const failure = signalServer(parsed);
    if (failure !== undefined) printError(`${failure}\n`);
    return failure === undefined ? 0 : 1;
  }
  if (parsed.isCheck) {
    const problems = await configurationProblems(parsed, readText);
    for (const problem of [...problems, ...configurationWarnings(parsed)]) printError(`${problem}\n`);
    if (problems.length === 0) print("The configuration is valid.\n");
    return problems.length === 0 ? 0 : 1;
  }
  printError(parsed.stderr);
  const reread = (inUse: Options) => config.reread(processArguments, inUse, io);
  return await runProcess({ options: parsed.options, warnings: parsed.warnings, reread });
}

exit(await main());
