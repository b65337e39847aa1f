/** All built-in plugins at once, for library users. A server process loads only those that it needs. */
import { loadPlugins } from "./plugin_list.ts";
import type { Registry } from "./registry.ts";

const all = await loadPlugins();

/** Returns a registry with all built-in plugins, to which others can be added. */
export function builtIns(): Registry {
  return all.copy();
}
