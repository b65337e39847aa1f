/** A STAN client that publishes to channels, and an operator who purges and removes them. */
import { channel } from "../../../src/commands/operator/channel.ts";
import { ConnectRequest, ConnectResponse, PubAck, PubMsg } from "../../../src/protocol/messages/client_messages.ts";
import type { Reply } from "./client.ts";
import type { EdgeSimulation } from "./edge_simulation.ts";

const TIMEOUT = 3_000;

export class Channels {
  #session: { readonly clientId: string; readonly prefix: string } | undefined;
  #count = 0;

  constructor(readonly sim: EdgeSimulation, readonly names: readonly string[]) {}

  /** Returns a reply like that of a JetStream publish. */
  async publish(subject: string, data: Uint8Array): Promise<Reply> {
    const { clientId, prefix } = this.#session ??= await this.sim.eventually(
      "a STAN connection",
      () => this.#connect(),
    );
    const ack = await this.#ask(
      `${prefix}.${subject}`,
      PubMsg.encode({ clientId, guid: `${++this.#count}`, subject, data }),
    );
    const error = ack && PubAck.decode(ack).error;
    if (error === "stan: publish ack timeout") return undefined;
    // The client replies to no heartbeat.
    if (error?.includes("invalid publish request")) this.#session = undefined;
    return error === undefined ? undefined : error === "" ? {} : { error: { description: error } };
  }

  /** Returns the number of messages in each channel. None has been removed yet. */
  async counts(): Promise<number[]> {
    const page = await this.sim.eventually(
      "a leader",
      () => this.sim.leader?.server && this.sim.leader.page("/streaming/channelsz", "subs=1"),
    );
    return this.names.map((name) => page.channels?.find((each: { name: string }) => each.name === name)?.msgs ?? 0);
  }

  /** Removes the oldest five sixths of each channel. */
  async purge(counts: readonly number[]): Promise<void> {
    for (const [i, name] of this.names.entries()) {
      const last = Math.floor(counts[i]! * 5 / 6);
      if (last > 0) await this.#order("purge", name, "--up-to", String(last));
    }
  }

  async remove(): Promise<void> {
    for (const name of this.names) await this.#order("rm", name);
  }

  async #order(...args: string[]): Promise<void> {
    const { sim } = this;
    await sim.eventually(`channel ${args[0]}`, async () => {
      const { code, text } = await sim.client.command(channel, [...args, "--yes"], sim.random.pick(sim.nodes));
      return code === 0 || /no channel|was removed/.test(text);
    });
  }

  async #connect() {
    const clientId = `filler${this.sim.random.below(1e9)}`;
    const reply = await this.#ask(
      "_STAN.discover.test-cluster",
      ConnectRequest.encode({ clientId, heartbeatInbox: "beat" }),
    );
    const prefix = reply && ConnectResponse.decode(reply).pubPrefix;
    return prefix ? { clientId, prefix } : undefined;
  }

  async #ask(subject: string, bytes: Uint8Array): Promise<Uint8Array | undefined> {
    const response = await this.sim.client.connection()?.request(subject, bytes, TIMEOUT);
    return response?.kind === "reply" ? response.payload : undefined;
  }
}
