/** The admin commands for clients. */
import type { ClientView } from "../../protocol/administration.ts";
import type { Client } from "../../streaming/mod.ts";
import { admitEviction } from "../../streaming/inspection.ts";
import type { AdminHandlers } from "./handlers.ts";
import { commit } from "../publish/mod.ts";
import type { AdminDependencies } from "./dependencies.ts";
import { pageOf } from "../../protocol/admin_pages.ts";

export function clientCommands(deps: AdminDependencies): AdminHandlers {
  const { state } = deps.machine;
  return {
    "client.ls": (request) => {
      const { items, next } = pageOf([...state.clients.values()], ({ id }) => id, request.page);
      return Promise.resolve({ kind: "list", name: "clients", items: items.map(viewOf), next });
    },
    "client.info": (request) => {
      const id = request.text("client");
      const client = state.clients.get(id);
      if (client !== undefined) return Promise.resolve({ kind: "done", what: { client: viewOf(client) } });
      return Promise.resolve({ kind: "refused", text: `there is no client ${JSON.stringify(id)}` });
    },
    "client.evict": async (request) => {
      const inbox = request.has("hb_inbox") ? request.text("hb_inbox") : "";
      const disconnect = admitEviction(state, request.text("client"), inbox);
      if (disconnect === "gone") return { kind: "list", name: "evicted", items: [] };
      if (disconnect.kind === "refused") return disconnect;
      await commit(deps, [disconnect]);
      return { kind: "list", name: "evicted", items: [{ id: disconnect.clientId }] };
    },
  };
}

function viewOf({ id, heartbeatInbox, subscriptions }: Client): ClientView {
  return { id, hb_inbox: heartbeatInbox, subs_count: subscriptions.size };
}
