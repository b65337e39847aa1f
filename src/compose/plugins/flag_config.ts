/** The configuration plugin for a command line that needs no file, and so does not load the configuration language. */
import { interpretCommandLine, RELOAD_WITHOUT_FILE } from "../../config/mod.ts";
import type { ConfigPlugin } from "../registry.ts";

export const flagConfig: ConfigPlugin = {
  read: (args, io) => interpretCommandLine(args, io),
  reread: () => ({ kind: "refused", line: RELOAD_WITHOUT_FILE }),
};
