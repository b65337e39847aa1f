/** `-check`: validates a configuration without opening a port or the store. */
import { choiceOf, loadPlugins, loginWarnings, STORES } from "../compose/mod.ts";
import { checkFiles, checkStart, type Options, type RunRequest } from "../config/mod.ts";
import { StartFailed } from "../protocol/errors.ts";

/**
 * Returns the problems of a configuration, which include everything that a start would only warn of. `read` behaves like
 * `ConfigIo.read`.
 */
export async function configurationProblems(
  { options, warnings, stderr }: RunRequest,
  read: (path: string) => string,
): Promise<string[]> {
  return [
    ...stderr.split("\n").filter((line) => line !== ""),
    ...options.process.securityErrors ?? [],
    ...warnings,
    ...await refusalsOf(options, read),
  ];
}

/** Returns the warnings of settings that may be intended, and so do not fail the check. */
export function configurationWarnings({ options: { nats, streaming } }: RunRequest): string[] {
  return streaming.natsServer === "" ? loginWarnings(nats).map((warning) => `warning: ${warning}`) : [];
}

async function refusalsOf(options: Options, read: (path: string) => string): Promise<string[]> {
  const refusal = checkStart(options, STORES) ?? checkFiles(options, read);
  if (refusal !== undefined) {
    const reason = refusal.line.replace(/^STREAM: Failed to start: /, "");
    return refusal.hint === undefined ? [reason] : [reason, refusal.hint];
  }
  const choice = choiceOf(options);
  const registry = await loadPlugins(choice);
  try {
    registry.get("journal", choice.journal).check(options);
    return [];
  } catch (error) {
    if (!(error instanceof StartFailed)) throw error;
    return [error.message];
  }
}
