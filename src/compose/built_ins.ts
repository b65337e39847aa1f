/** All built-in plugins at once, for library users. A server process loads only those that it needs. */
import { loadReports } from "../server/mod.ts";
import { loadPlugins } from "./plugin_list.ts";
import type { Registry } from "./registry.ts";

const all = await loadPlugins();
// A program can ask for a page without a monitoring port.
await loadReports();

/** Returns a registry with all built-in plugins, to which others can be added. */
export function builtIns(): Registry {
  return all.copy();
}
