/** The requests by which a system account user controls one server. Each returns an error text, or `undefined` if done. */
import type { Fields } from "../../../protocol/json/unchecked_fields.ts";
import type { Awaitable } from "../../../protocol/units.ts";
import type { ShownServer } from "../pages/mod.ts";

export interface ControlledServer extends Pick<ShownServer, "sessions" | "leaves"> {
  /** Reads the configuration file again; rejects with the reason for a refusal. */
  readonly reloadConfiguration: (() => Promise<void>) | undefined;
}

type Command = (server: ControlledServer, request: Fields) => Awaitable<string | undefined>;

/** By the last token of `$SYS.REQ.SERVER.<id>.<command>`. */
export const SERVER_COMMANDS: ReadonlyMap<string, Command> = new Map<string, Command>([
  ["RELOAD", reload],
  ["KICK", kick],
  ["LDM", askToMove],
]);

async function reload({ reloadConfiguration }: ControlledServer): Promise<string | undefined> {
  if (reloadConfiguration === undefined) return "this server has no configuration file to reload";
  try {
    await reloadConfiguration();
    return undefined;
  } catch (cause) {
    return cause instanceof Error ? cause.message : String(cause);
  }
}

function kick({ sessions, leaves }: ControlledServer, request: Fields): string | undefined {
  const id = request.number("cid");
  const connection = sessions.get(id) ?? leaves.list().find((leaf) => leaf.id === id);
  if (connection === undefined) return "no such client or leafnode id";
  connection.close("Kicked", true);
  return undefined;
}

/** Tells one client that the server is in lame duck mode, so that it reconnects elsewhere. */
function askToMove({ sessions }: ControlledServer, request: Fields): string | undefined {
  const client = sessions.get(request.number("cid"));
  if (client === undefined) return "no such client id";
  if (client.announceLameDuck()) return undefined;
  return "client does not support Lame Duck Mode or is not ready to receive the notification";
}
