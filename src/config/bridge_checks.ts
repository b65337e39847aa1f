/** Validates what an MQTT bridge needs from the rest of the configuration. */
import { echoOf } from "../protocol/bridge_settings.ts";
import { mqttAccountsOf } from "./login_checks.ts";
import type { NatsBridge, NatsOptions } from "./nats_options.ts";

const OWN_HOST = /^(localhost|127\.[\d.]+|::1|0\.0\.0\.0)$/i;

/** Whether the server runs an MQTT broker. */
export function hasBroker({ mqtt }: NatsOptions): boolean {
  return mqtt !== undefined && (mqtt.port !== 0 || mqtt.bridges !== undefined);
}

export function accountOfBridge(nats: NatsOptions, { account }: Pick<NatsBridge, "account">): string {
  return account || (mqttAccountsOf(nats)[0] ?? "$G");
}

export function refusalOfBridges(nats: NatsOptions): string | undefined {
  const { bridges = [], fleet, account = "" } = nats.mqtt ?? {};
  const ofFleet = fleet && refusalOfAccount(nats, { account: fleet.account || account });
  if (ofFleet !== undefined) return `mqtt fleet: ${ofFleet}`;
  for (const bridge of bridges) {
    const refusal = refusalOfAccount(nats, bridge) ?? refusalOfOwnPort(nats, bridge) ??
      bridges.map((other) => other === bridge ? undefined : refusalOfPair(nats, bridge, other)).find(Boolean);
    if (refusal !== undefined) return `mqtt bridge ${JSON.stringify(bridge.name)}: ${refusal}`;
  }
}

function refusalOfAccount(nats: NatsOptions, { account }: Pick<NatsBridge, "account">): string | undefined {
  const hasOperator = nats.operators.keys.length > 0;
  if (account === "") {
    const isClear = !hasOperator && mqttAccountsOf(nats).length === 1;
    return isClear ? undefined : 'it needs an account with JetStream: name it as "account"';
  }
  const isKnown = hasOperator || mqttAccountsOf(nats).includes(account) ||
    nats.accounts.some(({ name, jetstream }) => name === account && jetstream);
  return isKnown ? undefined : `"account" ${JSON.stringify(account)} is not a configured account with JetStream`;
}

/** With several accounts, the login decides where the messages arrive. */
function refusalOfOwnPort(nats: NatsOptions, { urls }: NatsBridge): string | undefined {
  if (nats.operators.keys.length > 0 || nats.accounts.filter(({ jetstream }) => jetstream).length > 1) return undefined;
  const own = urls.find(({ host, port }) =>
    [nats.mqtt, nats.mqtt?.tlsListen, nats.webSocket].some((listener) =>
      listener?.port === port &&
      (listener.host === host || (OWN_HOST.test(host) && /^(0\.0\.0\.0|::|localhost|)$/.test(listener.host)))
    )
  );
  return own && `${own.name} is this server, so its messages would loop: name another broker in "url"`;
}

/** A remote keeps only a connection's own messages from it. */
function refusalOfPair(nats: NatsOptions, bridge: NatsBridge, other: NatsBridge): string | undefined {
  const shared = bridge.urls.find(({ name }) => other.urls.some((each) => each.name === name));
  if (shared === undefined) return undefined;
  const name = JSON.stringify(other.name);
  if (bridge.clientId === other.clientId) {
    return `bridge ${name} has the same client id at ${shared.name}: give each its own "client_id"`;
  }
  const isSameAccount = accountOfBridge(nats, bridge) === accountOfBridge(nats, other);
  const [out, into] = (isSameAccount ? echoOf(bridge, other) : undefined)?.map((each) => JSON.stringify(each)) ?? [];
  return out && `the messages of its "out" ${out} would loop through "in" ${into} of bridge ${name}: use one bridge`;
}
