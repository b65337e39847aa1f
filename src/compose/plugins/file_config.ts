/** The configuration plugin for flags and configuration files. */
// The reload is loaded at once, because it must also work after an upgrade has replaced the program's files.
import { reloadOptions } from "../../config/reload.ts";
import { parseCommandLine } from "../../config/with_files.ts";
import type { ConfigPlugin } from "../registry.ts";

export const fileConfig: ConfigPlugin = { read: parseCommandLine, reread: reloadOptions };
