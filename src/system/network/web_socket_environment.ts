/**
 * `ws` reads two variables while it loads, which throws without `--allow-env`. This module shadows them, and must be
 * imported just before `ws`. Modules are evaluated in one turn, so no other code sees the replacement.
 */
import process from "node:process";

const { env } = process;
/** Each turns off an optional native add-on. */
const denied = ["WS_NO_BUFFER_UTIL", "WS_NO_UTF_8_VALIDATE"]
  .filter((variable) => Deno.permissions.querySync({ name: "env", variable }).state !== "granted");

if (denied.length > 0) {
  process.env = Object.create(env, Object.fromEntries(denied.map((variable) => [variable, { value: "1" }])));
}

export function restoreEnvironment(): void {
  process.env = env;
}
