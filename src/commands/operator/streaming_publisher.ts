/** Publishes to a channel as an ordinary STAN client. */
import type { System } from "../../compose/mod.ts";
import type { Options } from "../../config/mod.ts";
import { PubAck, PubMsg } from "../../protocol/messages/client_messages.ts";
import type { Millis } from "../../protocol/units.ts";
import { CommandFailed } from "../command.ts";
import { NO_REPLY } from "./admin_client.ts";
import { StreamingSession } from "./streaming_session.ts";

const PUBLISH_TIMEOUT: Millis = 30_000;

export class StreamingPublisher {
  readonly #session: StreamingSession;

  /** Rejects with CommandFailed, also if the client ID is in use. */
  static async connect(options: Options, system: System, clientId: string): Promise<StreamingPublisher> {
    return new StreamingPublisher(await StreamingSession.connect(options, system, clientId));
  }

  private constructor(session: StreamingSession) {
    this.#session = session;
  }

  /** Rejects with CommandFailed unless the message is acknowledged. After a timeout it may still have been stored. */
  async publish(channel: string, data: Uint8Array): Promise<void> {
    const { bus, clientId, connId, nuid, requests, subjects } = this.#session;
    const request = PubMsg.encode({ clientId, connId, guid: nuid.next(), subject: channel, data });
    if (request.length > bus.maxPayload) {
      const sizes = `${request.length} with its envelope, and NATS takes ${bus.maxPayload}`;
      throw new CommandFailed(`a message of ${data.length} bytes is too large: it has ${sizes}`);
    }
    const response = await requests.send(`${subjects.pubPrefix}.${channel}`, request, PUBLISH_TIMEOUT);
    if (response.kind !== "reply") {
      throw new CommandFailed("no streaming server acknowledged the message", false, NO_REPLY);
    }
    const { error } = PubAck.decode(response.payload);
    if (error !== "") throw new CommandFailed(error);
  }

  close(): Promise<void> {
    return this.#session.close();
  }
}
