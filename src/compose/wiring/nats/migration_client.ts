/** Connects to the target servers of a migration. */
import type { Options } from "../../../config/mod.ts";
import { connectClient, type NatsConnection } from "../../../nats/client/mod.ts";
import type { System } from "../../registry.ts";
import { besideOptions } from "../../plugins/external_nats.ts";

/** Connects as the server with these options would. Rejects with NatsFailed or StartFailed. */
export async function connectToJetStream(options: Options, system: System): Promise<NatsConnection> {
  return await connectClient({ ...besideOptions(options, system), name: "_NSS-jetstream" }, system);
}
