/** Reads environment variables, which may hold any bytes. */
import { ConfigError } from "./errors.ts";

/** Returns `undefined` if the variable is not set. Throws {@link ConfigError} if it cannot be read as text. */
export function variableOf(env: (name: string) => string | undefined, name: string): string | undefined {
  try {
    return env(name);
  } catch (cause) {
    const isDenied = ["NotCapable", "PermissionDenied"].includes((cause as Error).name);
    const problem = isDenied ? `cannot be read: run with --allow-env=${name}` : "is not valid UTF-8";
    throw new ConfigError(`the environment variable ${name} ${problem}`, { cause });
  }
}
