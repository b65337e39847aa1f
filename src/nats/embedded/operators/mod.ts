/**
 * Operator mode: accounts and users that are defined by JWTs instead of the configuration.
 * Knows the JWTs, which keys may sign them, and where account JWTs come from.
 * Must not know sessions, sockets or messages.
 */
export { AccountExchange } from "./account_exchange.ts";
export { AccountLoader } from "./account_loader.ts";
export { ClaimedAccounts, type ClaimedAccountsHost } from "./claimed_accounts.ts";
export { JwtAuthorization } from "./jwt_authorization.ts";
export { calloutRights, Callouts, inCalloutAccount } from "./callouts.ts";
