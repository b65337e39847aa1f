/**
 * Decides which logins each combination of a port and a protocol accepts. Where two blocks apply, the stricter one wins.
 * The security page has the table, and `tests/scenarios/security/login_table_test.ts` checks it.
 */
import {
  hasMqttUsers,
  mqttAccountsOf,
  type NatsMqttOptions,
  type NatsOptions,
  type NatsPermissions,
  type NatsTlsOptions,
  type PortLogins,
} from "../../../config/mod.ts";
import type { AuthorizationOptions, PermissionRules } from "../../../nats/embedded/mod.ts";
import type { TlsOptions } from "../../../ports/network.ts";
import { ADMIN_SUBJECTS } from "../../../protocol/administration.ts";
import type { Millis } from "../../../protocol/units.ts";
import { given } from "../given.ts";

/** A port and a protocol, as `allowed_connection_types` names them. `MQTT_TLS` is the port of `tls_listen`. */
export type Endpoint = "STANDARD" | "WEBSOCKET" | "MQTT" | "MQTT_TLS" | "MQTT_WS" | "LEAFNODE" | "LEAFNODE_WS";

/** The credentials that a block can set for a whole port. */
type SharedLogin = Omit<PortLogins, "authTimeout">;
type Rights = Omit<NatsOptions["nkeys"][number], "nkey">;

const SECOND: Millis = 1_000;
/** The user of anonymous connections when only the system account has users. */
const GUEST = "nats-guest";
const NO_LOGIN: SharedLogin = { user: "", password: "", token: "", noAuthUser: "" };

export function loginsOf(nats: NatsOptions, endpoint: Endpoint): AuthorizationOptions {
  if (endpoint === "LEAFNODE" || endpoint === "LEAFNODE_WS") return leafLogins(nats, endpoint);
  if (endpoint === "STANDARD") return clientLogins(nats, endpoint, nats, nats.authTimeout);
  const { webSocket, mqtt } = nats;
  if (endpoint !== "WEBSOCKET" && mqtt !== undefined) return mqttLogins(nats, mqtt, endpoint);
  return clientLogins(nats, endpoint, ownLoginOf(webSocket) ?? nats, webSocket.authTimeout || nats.authTimeout);
}

/** Returns the TLS settings that select the user at an endpoint, if they map certificates. */
export function tlsAt(nats: NatsOptions, endpoint: Endpoint): NatsTlsOptions | undefined {
  if (endpoint === "STANDARD") return nats.tls;
  if (endpoint === "WEBSOCKET" || endpoint === "MQTT_WS") return nats.webSocket.tls;
  if (endpoint === "LEAFNODE" || endpoint === "LEAFNODE_WS") return nats.leafNodes.tls;
  return endpoint === "MQTT" && nats.mqtt?.tlsListen !== undefined ? undefined : nats.mqtt?.tls;
}

export function hasOwnLeafUsers({ leafNodes: { user, nkey, users } }: NatsOptions): boolean {
  return user !== "" || nkey !== "" || users.length > 0;
}

export function permissionsOf({ publish, subscribe, allowResponses: responses }: NatsPermissions): PermissionRules {
  return given({ publish, subscribe, responses });
}

/** If a port's block sets a user, token or `no_auth_user`, it replaces all three. `users` are shared. */
function ownLoginOf(block: SharedLogin): SharedLogin | undefined {
  return hasSecret(block) || block.noAuthUser !== "" ? block : undefined;
}

function hasSecret({ user, token }: SharedLogin): boolean {
  return user !== "" || token !== "";
}

function clientLogins(
  nats: NatsOptions,
  endpoint: Endpoint,
  login: SharedLogin,
  timeout: number,
): AuthorizationOptions {
  const { user, password, token } = login;
  const type = endpoint === "MQTT_TLS" ? "MQTT" : endpoint;
  const guests = ownLoginOf(login) === undefined && isOpenBesideSystem(nats) ? [{ user: GUEST, password: "" }] : [];
  const noAuthUser = guests.length > 0 ? GUEST : login.noAuthUser;
  const certified = certifiedTypesOf(nats);
  const users = nats.users.map(({ user, password, ...rest }) => {
    const isCertified = password === "" && user !== noAuthUser && certified.some((each) => allows(rest, each));
    return { user, password, ...rightsOf(rest, type), ...given({ needsCertificate: isCertified || undefined }) };
  });
  return {
    ...(user === "" ? {} : { user, password }),
    ...given({ token: token || undefined, noAuthUser: noAuthUser || undefined, callout: nats.authCallout }),
    ...given({ defaultSentinel: nats.defaultSentinel || undefined, isClosed: hasMqttUsers(nats) || undefined }),
    ...proxiesOf(nats, nats.proxyRequired),
    users: [...users, ...guests],
    nkeys: nats.nkeys.map(({ nkey, ...rest }) => ({ nkey, ...rightsOf(rest, type) })),
    reserved: ADMIN_SUBJECTS,
    timeout: timeout * SECOND,
  };
}

/** Returns whether only the system account has users. Other clients then need no credentials. */
function isOpenBesideSystem(nats: NatsOptions): boolean {
  const { accounts, systemAccount, users, nkeys, authCallout } = nats;
  const everybody = [...users, ...nkeys];
  return accounts.length === 1 && accounts[0]?.name === systemAccount && authCallout === undefined &&
    !hasMqttUsers(nats) && everybody.length > 0 && everybody.every(({ account }) => account === systemAccount);
}

/** Returns the connection types whose port or protocol identifies the configured users by their certificates. */
function certifiedTypesOf(nats: NatsOptions): string[] {
  const { tls, webSocket, mqtt, leafNodes } = nats;
  const maps = (block?: { port: number; tls: NatsTlsOptions | undefined }) =>
    block !== undefined && block.port !== 0 && block.tls?.verifyAndMap === true;
  const leafTypes = leafNodes.port === 0 || hasOwnLeafUsers(nats) ? [] : ["LEAFNODE", "LEAFNODE_WS"];
  const mqttTypes = (mqtt?.port ?? 0) === 0 ? [] : ["MQTT", "MQTT_WS"];
  return [
    ...tls?.verifyAndMap === true ? ["STANDARD"] : [],
    ...maps(webSocket) ? ["WEBSOCKET", ...leafTypes.slice(1), ...mqttTypes.slice(1)] : [],
    ...maps(mqtt) || mqtt?.usesCommonName === true ? mqttTypes : [],
    ...maps(leafNodes) ? leafTypes : [],
  ];
}

function allows({ allowedConnectionTypes: types = [] }: Rights, type: string): boolean {
  return types.length === 0 || types.includes(type);
}

function rightsOf(rights: Rights, type: string) {
  const { account, permissions, proxyRequired } = rights;
  return {
    barred: !allows(rights, type),
    ...given({ account, proxyRequired, permissions: permissions && permissionsOf(permissions) }),
  };
}

function proxiesOf({ trustedProxies: trusted = [] }: NatsOptions, isRequired = false) {
  return trusted.length > 0 || isRequired ? { proxies: { trusted, isRequired } } : {};
}

/** The WebSocket port must not be a way around the certificate that a protocol's own port demands. */
function certificateRulesOf(tls: NatsTlsOptions | undefined): Pick<AuthorizationOptions, "certificateRules"> {
  return tls?.verify === true ? { certificateRules: { pinnedCerts: tls.pinnedCerts } } : {};
}

/** Completes the certificate rules with the authorities of the protocol's own port, once their file is read. */
export function withAuthorities(logins: AuthorizationOptions, tls: TlsOptions | undefined): AuthorizationOptions {
  const { certificateRules: rules } = logins;
  return rules === undefined
    ? logins
    : { ...logins, certificateRules: { ...rules, authorities: tls?.authorities ?? "" } };
}

/** A plain MQTT port demands no certificate, but only those of the TLS port may identify its users. */
function mqttTlsForWebSocket(nats: NatsOptions, mqtt: NatsMqttOptions): NatsTlsOptions | undefined {
  const identifies = mqtt.tls?.verifyAndMap === true || mqtt.usesCommonName === true;
  return identifies && nats.webSocket.tls?.verifyAndMap === true ? mqtt.tls : tlsAt(nats, "MQTT");
}

function mqttLogins(nats: NatsOptions, mqtt: NatsMqttOptions, endpoint: Endpoint): AuthorizationOptions {
  const isWebSocket = endpoint === "MQTT_WS";
  const login = mqttLoginOf(nats, mqtt, isWebSocket);
  const { users: shared = [], ...logins } = clientLogins(nats, endpoint, login, mqtt.authTimeout || nats.authTimeout);
  const [name = "$G"] = mqttAccountsOf(nats);
  const home = name === "$G" ? {} : { account: name };
  const usesCommonName = mqtt.usesCommonName === true && !isWebSocket && tlsAt(nats, endpoint) !== undefined;
  // As in Mosquitto, a certificate replaces the password of the file.
  const listed = usesCommonName ? [] : mqtt.passwords?.map((entry) => ({ ...entry, ...home })) ?? [];
  const mayBeUnlisted = mqtt.accessFile !== undefined || shared.every(({ barred }) => barred === true);
  const isAnonymousAllowed = mqtt.allowsAnonymous === true && !(isWebSocket && hasSecret(nats.webSocket));
  if (mqtt.allowsAnonymous === false) logins.isClosed = true;
  if (mqtt.allowsAnonymous === false || (mqtt.accessFile !== undefined && logins.noAuthUser === GUEST)) {
    delete logins.noAuthUser;
  }
  const isGuestAnonymous = mqtt.allowsAnonymous === undefined && shared.some(({ user }) => user === GUEST);
  return {
    ...logins,
    users: [...shared.filter(({ user }) => user !== GUEST || logins.noAuthUser === GUEST), ...listed],
    ...(isAnonymousAllowed || isGuestAnonymous) && { anonymous: home },
    // As in Mosquitto, where many devices send a factory login. It must not gain the rights of `no_auth_user`.
    ...(isAnonymousAllowed || isGuestAnonymous) && mqtt.passwords === undefined &&
      (logins.noAuthUser ?? GUEST) === GUEST && { ignoresWrongLogins: true },
    ...usesCommonName && { commonNames: mayBeUnlisted ? { unlisted: home } : {} },
    ...isWebSocket && certificateRulesOf(mqttTlsForWebSocket(nats, mqtt)),
  };
}

/** Without logins in `mqtt`, the WebSocket port's replace the top-level ones, but its guest opens no MQTT. */
function mqttLoginOf(nats: NatsOptions, mqtt: NatsMqttOptions, isWebSocket: boolean): SharedLogin {
  const own = ownLoginOf(mqtt) ?? (hasMqttUsers(nats) ? NO_LOGIN : undefined);
  if (own !== undefined || !isWebSocket) return own ?? nats;
  return hasSecret(nats.webSocket) || nats.noAuthUser !== "" ? ownLoginOf(nats.webSocket) ?? nats : nats;
}

function leafLogins(nats: NatsOptions, endpoint: Endpoint): AuthorizationOptions {
  const { leafNodes, webSocket } = nats;
  const { user, password, nkey, users, authTimeout } = leafNodes;
  const isWebSocket = endpoint === "LEAFNODE_WS";
  const common = {
    ...proxiesOf(nats, leafNodes.proxyRequired === true || (!hasOwnLeafUsers(nats) && nats.proxyRequired)),
    ...isWebSocket && certificateRulesOf(leafNodes.tls),
    timeout: authTimeout * SECOND,
  };
  if (user !== "") return { user, password, ...common };
  if (nkey !== "") return { nkeys: [{ nkey }], ...common };
  if (users.length > 0) {
    return { users: users.map(({ account, ...login }) => ({ ...login, ...(account && { account }) })), ...common };
  }
  // The WebSocket port's own user or token applies if leaf nodes would otherwise need no credentials.
  const secret = hasSecret(nats) ? nats : webSocket;
  const login = isWebSocket ? { ...secret, noAuthUser: webSocket.noAuthUser || nats.noAuthUser } : nats;
  return { ...clientLogins(nats, endpoint, login, authTimeout), ...common };
}
