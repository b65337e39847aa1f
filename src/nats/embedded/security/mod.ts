/**
 * Authentication and authorization: passwords, nkeys, certificates and permissions.
 * Knows the configured users and the credentials in CONNECT.
 * Must not know sessions, sockets or messages.
 */
export { ACCOUNT_EXPIRED, closeReasonOf, PROXY_REQUIRED, REVOCATION, USER_EXPIRED, USER_REVOKED } from "./admission.ts";
export type {
  Admission,
  Authenticator,
  ConnectionType,
  Credentials,
  LoginAttempt,
  LoginPeer,
  OwnLogin,
  StoredLogin,
} from "./admission.ts";
export { Authorization, hasNoCredentials, withoutReserved } from "./authorization.ts";
export { cookieCredentials } from "./cookies.ts";
export { DenyList } from "./deny_list.ts";
export { CertificateUsers } from "./distinguished_names.ts";
export { isHash } from "../../../protocol/accounts/password_hashes.ts";
export { HashQueue } from "./hash_queue.ts";
export { samePassword } from "./passwords.ts";
export { refusalOfOrigin } from "./origins.ts";
export { refusalOfTls } from "./tls_rules.ts";
export { Permissions, REPLY_EXPIRY } from "./permissions.ts";
export { ProxyAuthorization } from "./proxy_authorization.ts";
export { loadVerifier, type Verifier } from "./nkeys.ts";
export { newServerKey, type ServerKey } from "./server_key.ts";
export { SERVICE_ERROR, withoutSecrets } from "./redaction.ts";
export { checkDestinations, refusalOfSchedule } from "./destinations.ts";
export { refusalReply } from "./payload_requests.ts";
