/** A STAN client session: connects, replies to heartbeats and closes. */
import { connectBeside } from "../../compose/plugins/external_nats.ts";
import type { System } from "../../compose/mod.ts";
import type { Options } from "../../config/mod.ts";
import type { MessageBus } from "../../ports/message_bus.ts";
import { CloseRequest, ConnectRequest, ConnectResponse } from "../../protocol/messages/client_messages.ts";
import { StartFailed } from "../../protocol/errors.ts";
import { Nuid } from "../../protocol/nuid.ts";
import type { Millis } from "../../protocol/units.ts";
import { CommandFailed } from "../command.ts";
import { PermissionErrors, PermittedRequests } from "./permission_errors.ts";
import { NO_REPLY, notConnected } from "./admin_client.ts";
import { shown } from "./table.ts";

const CONNECT_TIMEOUT: Millis = 30_000;
const CLOSE_TIMEOUT: Millis = 1_000;
/** The protocol version that has pings. */
const PROTOCOL = 1;
const NOTHING = new Uint8Array(0);
const encoder = new TextEncoder();

/** The result of a successful connect. */
interface Connected {
  readonly bus: MessageBus;
  readonly clientId: string;
  readonly connId: Uint8Array;
  readonly nuid: Nuid;
  readonly requests: PermittedRequests;
  readonly subjects: ConnectResponse;
}

export class StreamingSession {
  readonly bus: MessageBus;
  readonly clientId: string;
  readonly connId: Uint8Array;
  /** The server's request subjects. */
  readonly subjects: ConnectResponse;
  readonly nuid: Nuid;
  readonly requests: PermittedRequests;

  /** Rejects with CommandFailed, also if the client ID is in use. */
  static async connect(options: Options, system: System, clientId: string): Promise<StreamingSession> {
    const denials = new PermissionErrors();
    const bus = await connectBeside(options, clientId, { ...system, log: denials.log }).catch((error: unknown) => {
      throw error instanceof StartFailed ? notConnected(error, options, system) : error;
    });
    const nuid = new Nuid(system.random);
    const heartbeatInbox = `_INBOX.${nuid.next()}`;
    bus.subscribe(heartbeatInbox, ({ buffer, replyStart, replyEnd }) => {
      if (replyEnd > replyStart) bus.publish(buffer.slice(replyStart, replyEnd), NOTHING);
    });
    const connId = encoder.encode(nuid.next());
    const { clusterId, discoverPrefix } = options.streaming;
    const request = ConnectRequest.encode({ clientId, heartbeatInbox, connId, protocol: PROTOCOL });
    const requests = new PermittedRequests(bus, denials);
    const response = await requests.send(`${discoverPrefix}.${clusterId}`, request, CONNECT_TIMEOUT)
      .catch(async (error: unknown) => {
        await bus.close();
        throw error;
      });
    const subjects = response.kind === "reply" ? ConnectResponse.decode(response.payload) : undefined;
    if (subjects?.error === "") return new StreamingSession({ bus, clientId, connId, nuid, requests, subjects });
    await bus.close();
    const reason = subjects?.error ?? `no streaming server replies for cluster ${JSON.stringify(clusterId)}`;
    const code = subjects === undefined ? NO_REPLY : 1;
    throw new CommandFailed(`client ${shown(clientId)} cannot connect: ${reason}`, false, code);
  }

  private constructor({ bus, clientId, connId, nuid, requests, subjects }: Connected) {
    this.bus = bus;
    this.clientId = clientId;
    this.connId = connId;
    this.nuid = nuid;
    this.requests = requests;
    this.subjects = subjects;
  }

  async close(): Promise<void> {
    const request = CloseRequest.encode({ clientId: this.clientId });
    await this.bus.request(this.subjects.closeRequests, request, CLOSE_TIMEOUT);
    await this.bus.close();
  }
}
