/** The logins of MQTT clients under one configuration: which port checks them, and what rights a stored login has. */
import type { Clock } from "../../../ports/clock.ts";
import type { SessionRights } from "../../../ports/mqtt_rights.ts";
import type { Connection } from "../../../ports/network.ts";
import { byteTextOf } from "../../../protocol/bytes/byte_text.ts";
import { Fields } from "../../../protocol/json/unchecked_fields.ts";
import type { Account } from "../delivery/mod.ts";
import type {
  AuthorizationOptions,
  ClientTlsOptions,
  EmbeddedNatsOptions,
  PermissionRules,
} from "../embedded_nats_options.ts";
import type { MqttOptions } from "../mqtt_options.ts";
import { type Admission, type Authenticator, type ConnectionType, Permissions } from "../security/mod.ts";
import { AccessRules } from "./access_rules.ts";

type Transport = "plain" | "tls" | "websocket";

export interface LoginDependencies {
  readonly clock: Clock;
  readonly options: MqttOptions;
  readonly webSocketTls: ClientTlsOptions | undefined;
  authenticatorOf(options: Pick<EmbeddedNatsOptions, "authorization" | "tls">, type: ConnectionType): Authenticator;
}

export class Logins {
  readonly #clock: Clock;
  readonly #authenticators: Readonly<Record<Transport, Authenticator>>;
  readonly #access: AccessRules | undefined;

  constructor(deps: LoginDependencies) {
    const { authorization, webSocketAuthorization, tls, tlsPort, accessFile } = deps.options;
    const of = (type: ConnectionType, authorization: AuthorizationOptions, tls?: ClientTlsOptions) =>
      deps.authenticatorOf({ authorization, ...(tls && { tls }) }, type);
    const direct = of("MQTT", tlsPort?.authorization ?? authorization, tls);
    this.#clock = deps.clock;
    this.#authenticators = {
      plain: tlsPort === undefined ? direct : of("MQTT", authorization),
      tls: direct,
      websocket: of("MQTT_WS", webSocketAuthorization, deps.webSocketTls),
    };
    this.#access = accessFile && new AccessRules(accessFile);
  }

  authenticatorOf(connection: Connection): Authenticator {
    return this.#authenticators[transportOf(connection)];
  }

  /** Adds the rules of the access file to the user's own permissions. */
  restricted(admission: Admission, clientId: string): Admission {
    if (this.#access === undefined) return admission;
    return { ...admission, permissions: this.#permissionsOf(admission.permissions?.rules, admission.user, clientId) };
  }

  /** Returns what a login of {@link storedLoginOf} may do now, or `undefined` if its user is gone. */
  rightsOf(login: string, account: Account, clientId: string): SessionRights | undefined {
    const fields = new Fields(parsed(login));
    const [user, transport] = [fields.text("user"), fields.text("transport")];
    const authenticator = this.#authenticators[transport === "tls" || transport === "websocket" ? transport : "plain"];
    const rules = authenticator.recall({
      user,
      account,
      claims: fields.has("claims") ? fields.fields("claims") : undefined,
      isBearer: fields.isSet("isBearer"),
    });
    if (rules === undefined) return undefined;
    const permissions = this.#permissionsOf(rules, user, clientId);
    const { subscribe, ordered } = permissions.rules;
    return {
      readRules: subscribe === undefined && ordered === undefined ? "" : JSON.stringify([subscribe, ordered]),
      mayPublish: (subject) => permissions.mayPublishTo(byteTextOf(subject)),
      mayReceive: (subject, group) => permissions.mayRead(byteTextOf(subject), group ? byteTextOf(group) : undefined),
    };
  }

  #permissionsOf(rules: PermissionRules | undefined, user: string, clientId: string): Permissions {
    return new Permissions({ ...rules, ...this.#access && { ordered: this.#access.of(user, clientId) } }, this.#clock);
  }
}

/** Describes a login without its secret, so that any node can tell its rights while the client is away. */
export function storedLoginOf({ user, claims, isBearer }: Admission, connection: Connection): string {
  const transport = transportOf(connection);
  if (claims === undefined) return JSON.stringify({ user, transport });
  const { issuer, subject, issuedAt, name, nats: { pub, sub, resp, tags, bearer_token } } = claims;
  const kept = { issuer, subject, issuedAt, name, pub, sub, resp, tags, bearer_token };
  return JSON.stringify({ user, transport, claims: kept, isBearer });
}

function transportOf({ isWebSocket, tls }: Connection): Transport {
  return isWebSocket === true ? "websocket" : tls === undefined ? "plain" : "tls";
}

/** A restored stream can hold any text. */
function parsed(login: string): unknown {
  try {
    return JSON.parse(login);
  } catch {
    return undefined;
  }
}
