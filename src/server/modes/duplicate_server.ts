/** Detects another standalone server with the same cluster id before this one starts to serve. */
import type { Clock } from "../../ports/clock.ts";
import type { Log } from "../../ports/log.ts";
import type { MessageBus } from "../../ports/message_bus.ts";
import { CloseRequest, ConnectRequest, ConnectResponse } from "../../protocol/messages/client_messages.ts";
import { StartFailed } from "../../protocol/errors.ts";
import type { Nuid } from "../../protocol/nuid.ts";
import type { ServerInfo } from "../../protocol/messages/stored_records.ts";
import type { Millis } from "../../protocol/units.ts";

/** Without another server, NATS reports at once that there are no responders. */
const REPLY_TIMEOUT: Millis = 750;

/**
 * Rejects with StartFailed if another server replies for this cluster id. One beyond a leaf connection only causes a
 * warning: whether a host starts must not depend on how soon its link comes up.
 */
export async function refuseDuplicateServer(bus: MessageBus, info: ServerInfo, nuid: Nuid): Promise<void> {
  const { clusterId } = info;
  const probe = ConnectRequest.encode({ clientId: clusterId, heartbeatInbox: `_INBOX.${nuid.next()}` });
  const reply = await bus.request(info.discovery, probe, REPLY_TIMEOUT);
  if (reply.kind === "disconnected") {
    throw new StartFailed("request error detecting another server instance: nats: connection closed");
  }
  if (reply.kind !== "reply") return;
  let response: ConnectResponse;
  try {
    response = ConnectResponse.decode(reply.payload);
  } catch (error) {
    throw new StartFailed(`unmarshall error while detecting another server instance: ${(error as Error).message}`);
  }
  if (response.error === "") {
    await bus.request(response.closeRequests, CloseRequest.encode({ clientId: clusterId }), REPLY_TIMEOUT);
  }
  const subject = new TextEncoder().encode(info.discovery);
  if (bus.isHeardAfar?.(subject) === true && bus.isHeardOverRoute?.(subject) !== true) return;
  throw new StartFailed(`discovered another streaming server with cluster ID "${clusterId}"`);
}

/** How long the peer of a new connection may take to announce its subscriptions. */
const INTEREST_DELAY: Millis = 2_000;

/** Warns when another server with this cluster id becomes reachable, because both then receive clients' messages. */
export function watchForDuplicateServer(
  bus: MessageBus,
  { discovery, clusterId }: ServerInfo,
  clock: Clock,
  log: Log,
): void {
  const subject = new TextEncoder().encode(discovery);
  const look = () => {
    if (!bus.connected || bus.isHeardAfar?.(subject) !== true) return;
    log.warn(
      `Another streaming server with cluster ID "${clusterId}" is reached by a leaf connection, and gets what clients ` +
        'publish here: give one of the two another "id"',
    );
  };
  const lookSoon = () => void clock.wakeAt(clock.now() + INTEREST_DELAY, look);
  lookSoon();
  bus.onTopology?.(lookSoon);
}
