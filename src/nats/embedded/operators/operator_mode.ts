/** What only a server with operators uses. */
export { AccountExchange } from "./account_exchange.ts";
export { AccountLoader } from "./account_loader.ts";
export { ClaimedAccounts } from "./claimed_accounts.ts";
export { JwtAuthorization } from "./jwt_authorization.ts";
export { calloutRights } from "./claimed_rights.ts";
