/** Loads the bridges when an account first has one. */
import type { Awaitable } from "../../protocol/units.ts";

type Module = typeof import("./bridges/mod.ts");

let loaded: Module | undefined;

export function loadBridges(): Awaitable<Module> {
  return loaded ?? import("./bridges/mod.ts").then((module) => loaded = module);
}
