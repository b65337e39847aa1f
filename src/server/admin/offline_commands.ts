/** The admin commands that work while the store is offline. */
import { pageOf } from "../../protocol/admin_pages.ts";
import type { OfflineChannelView } from "../../protocol/administration.ts";
import { type OfflineChannel, type OfflineStore, STORE_OFFLINE } from "../memory/mod.ts";
import { doctorCommands, type DoctorDependencies } from "./doctor.ts";
import type { AdminHandler, AdminHandlers } from "./handlers.ts";

const OFFLINE = { kind: "refused", text: STORE_OFFLINE } as const;

export function offlineCommands(
  store: OfflineStore,
  { diagnose }: DoctorDependencies,
): (command: string) => AdminHandler {
  const commands: AdminHandlers = {
    ...doctorCommands({
      diagnose: diagnose && ((scope) => scope.name === "" ? diagnose(scope) : Promise.resolve(OFFLINE)),
    }),
    "channel.ls": (request) => {
      const channels = [...store.channels.values()].filter(({ name }) => request.mayAccess(name));
      const { items, next } = pageOf(channels, ({ name }) => name, request.page);
      return Promise.resolve({ kind: "list", name: "channels", items: items.map(viewOf), next });
    },
    "channel.info": (request) => {
      const name = request.text("channel");
      const channel = store.channels.get(name);
      return Promise.resolve(
        channel === undefined
          ? { kind: "refused", text: `there is no channel ${JSON.stringify(name)}` }
          : { kind: "done", what: { channel: viewOf(channel) } },
      );
    },
    "channel.rm": async (request) => {
      const channel = store.channels.get(request.text("channel"));
      if (channel === undefined) return { kind: "gone" };
      const text = await store.delete(channel);
      return text === undefined ? { kind: "done" } : { kind: "refused", text };
    },
  };
  const handlers = new Map(Object.entries(commands));
  return (command) => async (request) => {
    // Any other caller would take a channel without counters for an empty one.
    const isServed = command === "doctor.info" || request.flag("offline");
    return (isServed ? await handlers.get(command)?.(request) : undefined) ?? OFFLINE;
  };
}

function viewOf({ name, stream, subscriptions, memory }: OfflineChannel): OfflineChannelView {
  return {
    name,
    offline: true,
    subs_count: subscriptions,
    memory,
    ...stream !== undefined && { stream: { name: stream } },
  };
}
