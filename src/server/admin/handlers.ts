/** The types of admin command handlers and their results. */
import type { AdminCommand } from "../../protocol/administration.ts";
import type { Refusal } from "../../protocol/operations/outcomes.ts";
import type { AdminRequest } from "./admin_request.ts";
import type { Provenance } from "../../protocol/provenance.ts";

/** The result of a command. `elsewhere` sends no reply, e.g. because another server owns the channel and replies. */
export type Result =
  | {
    readonly kind: "list";
    readonly name: string;
    readonly items: readonly object[];
    readonly what?: object;
    /** See `protocol/admin_pages.ts`. */
    readonly next?: string | undefined;
  }
  | { readonly kind: "done"; readonly what?: object }
  | { readonly kind: "bytes"; readonly what: object; readonly bytes: Uint8Array; readonly provenance: Provenance }
  | { readonly kind: "gone" }
  | { readonly kind: "elsewhere" }
  | Refusal;

export type AdminHandler = (request: AdminRequest) => Promise<Result>;

export type AdminHandlers = Partial<Record<AdminCommand, AdminHandler>>;
