/**
 * Operator mode: accounts and users that are defined by JWTs instead of the configuration.
 * Knows the JWTs, which keys may sign them, and where account JWTs come from.
 * Must not know sessions, sockets or messages.
 */
export { Callouts, inCalloutAccount, recalledRules } from "./callouts.ts";
export type { AccountExchange, AccountLoader, ClaimedAccounts } from "./operator_mode.ts";

export type OperatorMode = typeof import("./operator_mode.ts");

export function loadOperatorMode(): Promise<OperatorMode> {
  return import("./operator_mode.ts");
}
