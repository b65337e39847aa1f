/** Validates the secrets of all ports, and the logins of the `mqtt` block. */
import { refusalOfHash } from "../protocol/accounts/password_hashes.ts";
import type { NatsMqttOptions, NatsOptions } from "./nats_options.ts";

/** Returns why a configured password or token is unusable. */
export function refusalOfSecret(nats: NatsOptions): string | undefined {
  const { webSocket, mqtt, leafNodes, cluster } = nats;
  const blocks = Object.entries({ authorization: nats, websocket: webSocket, mqtt, leafnodes: leafNodes, cluster });
  const owners: (readonly [string, { readonly password?: string; readonly token?: string } | undefined])[] = [
    ...blocks.map(([name, block]) => [`"${name}"`, block] as const),
    ...[...nats.users, ...leafNodes.users].map((each) => [`the user ${JSON.stringify(each.user)}`, each] as const),
  ];
  for (const [name, owner] of owners) {
    for (const key of ["password", "token"] as const) {
      const refusal = refusalOfHash(owner?.[key] ?? "");
      if (refusal !== undefined) return `the ${key} of ${name} ${refusal}`;
    }
  }
  return undefined;
}

/** Whether the `mqtt` block defines users, which then are the only ones besides `users`. */
export function hasMqttUsers({ mqtt }: NatsOptions): boolean {
  return mqtt !== undefined && mqtt.port !== 0 && (mqtt.passwords !== undefined || mqtt.usesCommonName === true);
}

/** Returns the accounts that the block's own users could belong to. It must be exactly one. */
export function mqttAccountsOf({ mqtt, accounts, systemAccount }: NatsOptions): string[] {
  if (mqtt?.account !== undefined) return [mqtt.account];
  const others = accounts.filter(({ name }) => name !== systemAccount);
  return others.length === 0 ? ["$G"] : others.filter(({ jetstream }) => jetstream).map(({ name }) => name);
}

export function refusalOfMqttLogin(nats: NatsOptions, mqtt: NatsMqttOptions): string | undefined {
  const { tls, tlsListen, passwords, usesCommonName, allowsAnonymous, account } = mqtt;
  if (tlsListen !== undefined && tls === undefined) return 'mqtt tls_listen needs a "tls" block in "mqtt"';
  if (usesCommonName === true && (tls?.verify !== true || tls.caFile === "" || tls.verifyAndMap)) {
    return 'mqtt use_identity_as_username needs "verify: true" and "ca_file" in its "tls", without "verify_and_map"';
  }
  if (allowsAnonymous !== undefined && mqtt.noAuthUser !== "") {
    return "mqtt allow_anonymous cannot be combined with its no_auth_user: remove one";
  }
  const key = passwords
    ? "password_file"
    : usesCommonName
    ? "use_identity_as_username"
    : allowsAnonymous && "allow_anonymous";
  if (!key) {
    return account && "mqtt account applies only with password_file, use_identity_as_username or allow_anonymous";
  }
  if (nats.operators.keys.length > 0 || nats.authCallout !== undefined) {
    return `mqtt ${key} cannot be combined with an operator or an auth callout, which decides on every login`;
  }
  if (hasMqttUsers(nats) && (mqtt.user !== "" || mqtt.token !== "")) {
    return `mqtt ${key} cannot be combined with a user or token in its "authorization": remove one`;
  }
  const names = new Set(nats.users.map(({ user }) => user));
  const twice = passwords?.find(({ user }) => names.has(user));
  if (twice !== undefined) return `mqtt password_file: ${JSON.stringify(twice.user)} is also in "users": remove one`;
  if (account !== undefined && !nats.accounts.some(({ name, jetstream }) => name === account && jetstream)) {
    return `mqtt account ${JSON.stringify(account)} is not a configured account with JetStream`;
  }
  return mqttAccountsOf(nats).length === 1
    ? undefined
    : `mqtt ${key} needs an account with JetStream for its clients: name it as "account" in "mqtt"`;
}
