/** The admin command that makes a source copy a replaced origin from its beginning. */
import { isAccountChannel } from "../../protocol/jetstream/account_channels.ts";
import type { StreamSource } from "../../protocol/jetstream/mod.ts";
import { refused } from "../../protocol/operations/outcomes.ts";
import type { AdminDependencies } from "./dependencies.ts";
import type { AdminHandlers } from "./handlers.ts";

export interface SourceDependencies {
  /** Absent without JetStream. Returns the reason for a failure. A repeated `id` has no further effect. */
  readonly resetSource?:
    | ((channel: string, source: StreamSource, id: string) => Promise<string | undefined>)
    | undefined;
}

export function sourceCommands({ machine, resetSource }: AdminDependencies & SourceDependencies): AdminHandlers {
  return {
    "source.reset": async (request) => {
      const [name, origin] = [request.text("stream"), request.text("source")];
      const channel = machine.state.streams.get(name) ?? machine.state.channels.get(name);
      const isHidden = channel !== undefined && !request.isSystem && isAccountChannel(channel.name);
      if (channel?.stream === undefined || resetSource === undefined || isHidden) {
        return refused(`there is no stream ${JSON.stringify(name)}`);
      }
      const api = request.has("domain") ? `$JS.${request.text("domain")}.API` : undefined;
      const { sources = [] } = channel.stream.config;
      const named = sources.filter((each) => each.name === origin && (api === undefined || each.external?.api === api));
      const subject = `source ${JSON.stringify(origin)}${api === undefined ? "" : ` at ${api}`}`;
      if (named.length === 0) return refused(`stream ${JSON.stringify(name)} has no ${subject}`);
      if (new Set(named.map(({ external }) => external?.api)).size > 1) {
        return refused(`stream ${JSON.stringify(name)} has a ${subject} in several domains: choose one with --domain`);
      }
      for (const source of named) {
        const problem = await resetSource(channel.name, source, request.text("id"));
        if (problem !== undefined) return refused(`${subject}: ${problem}`);
      }
      return { kind: "done" };
    },
  };
}
