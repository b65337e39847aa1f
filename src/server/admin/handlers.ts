/** The types of admin command handlers and their results. */
import { type Clock, Pauses } from "../../ports/clock.ts";
import type { AdminCommand } from "../../protocol/administration.ts";
import type { Refusal } from "../../protocol/outcomes.ts";
import type { AdminRequest } from "./admin_request.ts";

/** The result of a command. `elsewhere` sends no reply, e.g. because another server owns the channel and replies. */
export type Result =
  | { readonly kind: "list"; readonly name: string; readonly items: readonly object[]; readonly what?: object }
  | { readonly kind: "done"; readonly what?: object }
  | { readonly kind: "bytes"; readonly what: object; readonly bytes: Uint8Array }
  | { readonly kind: "gone" }
  | { readonly kind: "elsewhere" }
  | Refusal;

export type AdminHandler = (request: AdminRequest) => Promise<Result>;

export type AdminHandlers = Partial<Record<AdminCommand, AdminHandler>>;

/** Describes each of `all`. Other work runs meanwhile, so two items may be from different moments. */
export async function listInSlices<T>(
  clock: Clock,
  name: string,
  all: readonly T[],
  viewOf: (each: T) => object,
): Promise<Result> {
  const pauses = new Pauses(clock);
  const items: object[] = [];
  for (const each of all) {
    items.push(viewOf(each));
    if (pauses.isDue) await pauses.pause();
  }
  return { kind: "list", name, items };
}
