/** A connection as plain values for monitoring. */
import type { ByteText } from "../../../protocol/bytes/byte_text.ts";
import type { Client } from "../clients/mod.ts";
import type { InProcessBus } from "../bus/in_process_bus.ts";
import type { Millis, Nanos } from "../../../protocol/units.ts";
import type { NatsSubscription } from "../subjects/mod.ts";

/** A subscription for monitoring. Strings have one character per byte. */
export interface SubscriptionFacts {
  readonly subject: ByteText;
  readonly queue: ByteText | undefined;
  readonly sid: ByteText;
  readonly delivered: number;
  readonly max: number;
}

export interface ConnectionView {
  readonly id: number;
  readonly ip: string;
  readonly port: number;
  readonly type: Client["type"];
  readonly mqttClientId: string;
  readonly started: Nanos;
  readonly lastActivity: Nanos;
  /** 0 while it is open. */
  readonly stopped: Nanos;
  readonly reason: string;
  /** 0 when unknown. */
  readonly roundTrip: Millis;
  readonly pending: number;
  readonly inMessages: number;
  readonly outMessages: number;
  readonly inBytes: number;
  readonly outBytes: number;
  readonly subscriptionCount: number;
  readonly subscriptions: () => readonly SubscriptionFacts[];
  readonly name: string;
  readonly lang: string;
  readonly version: string;
  readonly user: string;
  readonly account: string;
  /** Empty without one. */
  readonly jwt: string;
  readonly accountJwt?: string | undefined;
  readonly tlsVersion: string;
  readonly tlsCipher: string;
  readonly proxyKey?: string | undefined;
}

/** The number of subscriptions that are retained for a closed connection. */
const MAX_SUBSCRIPTIONS = 64;

/** The nominal round trip of an in-process bus. */
const BUS_ROUND_TRIP: Millis = 0.001;

/** Describes a closed client, with its first subscriptions. */
export function viewOfSession(session: Client): ConnectionView {
  const subscriptions: SubscriptionFacts[] = [];
  for (const subscription of session.subscriptions.values()) {
    if (subscriptions.push(factsOf(subscription)) === MAX_SUBSCRIPTIONS) break;
  }
  return viewWith(session, () => subscriptions);
}

/** Describes an open client. Its subscriptions are read on demand, because few pages list them. */
export function viewOfOpenSession(session: Client): ConnectionView {
  return viewWith(session, () => [...session.subscriptions.values()]);
}

function viewWith(session: Client, subscriptions: ConnectionView["subscriptions"]): ConnectionView {
  const { connection, request } = session;
  return {
    id: session.id,
    ip: connection.remote.host,
    port: connection.remote.port,
    type: session.type,
    mqttClientId: session.mqttClientId,
    started: session.started,
    lastActivity: session.lastActivity,
    stopped: session.stopped,
    reason: session.closeReason,
    roundTrip: session.roundTrip,
    pending: session.outbox.pending,
    inMessages: session.inMessages,
    outMessages: session.outMessages,
    inBytes: session.inBytes,
    outBytes: session.outBytes,
    subscriptionCount: session.subscriptions.size,
    subscriptions,
    name: request.name,
    lang: request.lang,
    version: request.version,
    user: session.user,
    account: session.account.name,
    jwt: session.user === "" ? "" : request.jwt,
    accountJwt: session.account.configured?.options.jwt,
    tlsVersion: connection.tls?.version ?? "",
    tlsCipher: connection.tls?.cipher ?? "",
    proxyKey: session.proxyKey,
  };
}

/** Describes an in-process bus, with the client port's address and the server's `version`. */
export function viewOfBus(
  bus: InProcessBus,
  address: { host: string; port: number },
  version: string,
): ConnectionView {
  const subscriptions: SubscriptionFacts[] = [];
  bus.forEachSubscription((subscription) => subscriptions.push(factsOf(subscription)));
  return {
    id: bus.id,
    ip: address.host,
    port: address.port,
    type: "nats",
    mqttClientId: "",
    started: bus.started,
    lastActivity: bus.lastActivity,
    stopped: 0n,
    reason: "",
    roundTrip: BUS_ROUND_TRIP,
    pending: 0,
    inMessages: bus.inMessages,
    outMessages: bus.outMessages,
    inBytes: bus.inBytes,
    outBytes: bus.outBytes,
    subscriptionCount: subscriptions.length,
    subscriptions: () => subscriptions,
    name: bus.name,
    lang: "deno",
    version,
    user: bus.user,
    account: bus.accountName,
    jwt: "",
    tlsVersion: "",
    tlsCipher: "",
  };
}

function factsOf({ subject, queue, sid, delivered, max }: NatsSubscription): SubscriptionFacts {
  return { subject, queue, sid, delivered, max };
}
