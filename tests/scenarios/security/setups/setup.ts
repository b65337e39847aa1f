/** A least-privilege set-up, and the steps that many of them share. */
import type { NatsConnection } from "@nats-io/transport-node";
import { eventually } from "../../../support/deadline.ts";
import type { Device } from "../../../support/mqtt/mqtt_clients.ts";
import { api, PATIENT } from "../../../support/nats/permission_site.ts";
import type { StanClient } from "../../../support/stan/stan_client.ts";

export interface Use {
  /** The set-up's user and stream. It replaces `@` in every subject, request and permission of the set-up. */
  readonly id: string;
  /** Unique for the round: before or after the restart. */
  readonly payload: string;
  readonly user: NatsConnection;
  /** An unrestricted user of the account `APP` on the hub. */
  readonly admin: NatsConnection;
  /** An unrestricted user of another account on the hub, or on the edge host. */
  other(where: "PARTNER" | "edge"): Promise<NatsConnection>;
  device(user: string): Promise<Device>;
  stan(): Promise<StanClient>;
}

export interface Setup {
  /** In the configuration's syntax. */
  readonly permissions: string;
  /** Where the user is. `leaf`: the edge host's leaf remote has these permissions too. Default: `APP`. */
  readonly place?: "PARTNER" | "edge" | "leaf" | "scoped";
  readonly inboxPrefix?: string;
  /** Whether nats-server lacks the feature. */
  readonly isOurs?: true;
  /** Runs once, before the restart. The stream `@` on `@.in.>` exists on the hub. */
  prepare?(use: Use): Promise<unknown>;
  /** Runs before and after the restart, and resolves if the set-up works. */
  check(use: Use): Promise<unknown>;
}

export function named<T>({ id }: Pick<Use, "id">, value: T): T {
  return JSON.parse(JSON.stringify(value).replaceAll("@", id));
}

export function ask(use: Use, nc: NatsConnection, subject: string, request: object = {}) {
  return api(nc, named(use, subject), named(use, request));
}

/** Sends a request below another prefix than `$JS.API`. */
export async function askAt(use: Use, nc: NatsConnection, subject: string, request: object): Promise<void> {
  const reply = await nc.request(named(use, subject), JSON.stringify(named(use, request)), PATIENT);
  const { error } = reply.json<{ error?: { description: string } }>();
  if (error !== undefined) throw new Error(error.description);
}

export const SOURCE = { name: "@", subjects: ["@.in.>"], allow_direct: true };
export const REPUBLISHING = { ...SOURCE, republish: { src: "@.in.>", dest: "@.out.>" } };

export const consumer = (config: object) => ({ stream_name: "@", config: { durable_name: "c", ...config } });
export const pushing = (to: string) => consumer({ deliver_subject: to, ack_policy: "none", deliver_policy: "new" });

export function createSink(use: Use, nc: NatsConnection, subject: string): Promise<unknown> {
  return ask(use, nc, "STREAM.CREATE.@_SINK", { name: "@_SINK", subjects: [subject] });
}

export function store(use: Use): Promise<unknown> {
  return use.admin.request(named(use, "@.in.a"), use.payload, PATIENT);
}

/** Stores the payload until `isThere`, because a subscription may not have crossed a leaf connection yet. */
export function storeUntil(use: Use, isThere: () => boolean | Promise<boolean>): Promise<unknown> {
  return eventually(async () => (await store(use), await isThere()) || undefined, `the message of ${use.id}`);
}

export async function reachesSubscriber(use: Use, nc: NatsConnection, subject: string): Promise<void> {
  let isThere = false;
  nc.subscribe(named(use, subject), {
    callback: (error, got) => void (isThere ||= !error && got.string() === use.payload),
  });
  await nc.flush();
  await storeUntil(use, () => isThere);
}

export function reachesStream(use: Use, nc: NatsConnection): Promise<unknown> {
  return storeUntil(use, async () => {
    const { state } = await ask(use, nc, "STREAM.INFO.@_SINK");
    if (state.messages === 0) return false;
    return atob((await ask(use, nc, "STREAM.MSG.GET.@_SINK", { seq: state.last_seq }))["message"].data) === use.payload;
  });
}

export async function reachesDevice(use: Use, filter: string): Promise<void> {
  const { client, inbox } = await use.device("admin");
  await client.subscribeAsync(named(use, filter), { qos: 1 });
  await storeUntil(use, () => inbox.some(({ payload }) => String(payload) === use.payload));
}
