/** Builds the JWT of an authorization request. */
import { Buffer } from "node:buffer";
import type { TlsInfo } from "../../../ports/network.ts";
import type { LoginAttempt, LoginPeer, ServerKey } from "../security/mod.ts";

export interface RequestFacts {
  readonly id: string;
  /** The issuer or the account that is asked. */
  readonly subject: string;
  /** The key that the response must name. It is new for each request, so a response cannot be replayed. */
  readonly userKey: string;
  readonly server: object;
  /** Seconds since 1970. */
  readonly now: number;
  readonly expires: number;
  readonly user: string;
  /** The name and tags in the JWT that the client has presented, in operator mode. */
  readonly sentinel?: { readonly name: string; readonly tags: readonly string[] };
  readonly attempt: LoginAttempt;
  readonly peer: LoginPeer;
}

export function requestJwt(facts: RequestFacts, key: ServerKey): string {
  const { attempt: { request, nonce, address }, peer, user } = facts;
  const claims = {
    ...{ jti: facts.id, iat: facts.now, exp: facts.expires, iss: key.id, sub: facts.subject },
    aud: "nats-authorization-request",
    nats: {
      server_id: facts.server,
      user_nkey: facts.userKey,
      client_info: {
        ...{ host: address, id: peer.id, user, name: peer.name, kind: peer.kind, type: peer.type },
        ...{ name_tag: facts.sentinel?.name, tags: facts.sentinel?.tags.length ? facts.sentinel.tags : undefined },
        mqtt_id: peer.mqttClientId,
        nonce: request.signature === "" ? "" : nonce,
      },
      connect_opts: {
        ...{ jwt: request.jwt, nkey: request.nkey, sig: request.signature, auth_token: request.token },
        ...{ user: request.user, pass: request.password },
        ...{ name: peer.name, lang: peer.lang, version: peer.version, protocol: peer.protocol },
      },
      client_tls: peer.tls && tlsView(peer.tls),
      ...{ type: "authorization_request", version: 2 },
    },
  };
  const signed = `${encoded({ typ: "JWT", alg: "ed25519-nkey" })}.${encoded(claims)}`;
  return `${signed}.${key.sign(signed)}`;
}

/** A port that asks for a certificate also verifies it. */
function tlsView({ version, cipher, chain }: TlsInfo): object {
  return { version: version.replace("TLSv", ""), cipher, verified_chains: chain && [chain()] };
}

/** Empty strings are omitted, as nats-server does. */
function encoded(value: object): string {
  return Buffer.from(JSON.stringify(value, (_, each) => each === "" ? undefined : each)).toString("base64url");
}
