/** `client`: lists and evicts STAN clients. */
import type { ClientView } from "../../protocol/administration.ts";
import { operatorCommand, type Verb } from "./operator_command.ts";
import { shown, table } from "./table.ts";

const ls: Verb = {
  name: "ls",
  usage: "",
  summary: "List all clients",
  words: [0, 0],
  async run(call) {
    const responses = await call.askPresent<{ clients: ClientView[] }>("client.ls", {});
    const clients = new Map<string, ClientView>();
    // With partitioning each server knows every client, but counts only its own subscriptions.
    for (const client of responses.flatMap((response) => response.clients)) {
      const subs_count = client.subs_count + (clients.get(client.id)?.subs_count ?? 0);
      clients.set(client.id, { ...client, subs_count });
    }
    const rows = [...clients.values()].sort((a, b) => a.id < b.id ? -1 : 1);
    const text = table(["CLIENT", "SUBSCRIPTIONS"], rows.map(({ id, subs_count }) => [id, subs_count]));
    call.tell(rows, rows.length === 0 ? "there are no clients" : text);
  },
};

const evict: Verb = {
  name: "evict",
  usage: "<client>",
  summary: "Close a client's connection, which it detects at its next ping; keeps its durables",
  words: [1, 1],
  async run(call) {
    const { client: { id, hb_inbox } } = await call.admin.ask<{ client: ClientView }>("client.info", {
      client: call.words[0],
    });
    call.confirm(`Close client ${shown(id)}?`);
    await call.askPresent("client.evict", { client: id, hb_inbox });
    call.tell({ evicted: id }, `client ${shown(id)} is closed`);
  },
};

export const client = operatorCommand("client", "Manage the STAN clients of a running server", [ls, evict]);
