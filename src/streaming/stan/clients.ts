/** Client registration, replacement and heartbeats. */
import { Text } from "../../protocol/errors.ts";
import { latin1 } from "../../protocol/bytes/bytes.ts";
import type { Connect, Disconnect } from "../../protocol/operations/operations.ts";
import { type Outcome, refused } from "../../protocol/operations/outcomes.ts";
import type { ClientInfo } from "../../protocol/messages/stored_records.ts";
import type { Millis } from "../../protocol/units.ts";
import type { Client, Context, State } from "../core/mod.ts";
import { close } from "./subscription_lifecycle.ts";

const DONE: Outcome = { kind: "done" };
/** The delay before the next heartbeat to a client that pings although it missed heartbeats. Milliseconds. */
const HEARTBEAT_RETRY = 1;

export function newClient(info: ClientInfo): Client {
  return {
    id: info.id,
    heartbeatInbox: info.heartbeatInbox,
    connId: info.connId,
    protocol: info.protocol,
    pingInterval: info.pingInterval,
    pingMaxOut: info.pingMaxOut,
    subscriptions: new Set(),
    missedHeartbeats: 0,
    awaitingHeartbeat: false,
    pinged: false,
  };
}

export function addClient(state: State, client: Client): void {
  state.clients.set(client.id, client);
  if (client.connId.length > 0) state.clientsByConnId.set(latin1(client.connId), client);
}

export function connect(context: Context, operation: Connect, now: Millis): Outcome {
  const { state } = context;
  const old = clientRemovedBy(state, operation);
  if (old !== undefined) removeClient(context, old, now);
  else if (state.clients.has(operation.clientId)) return refused(Text.clientIdRegistered);
  const client = newClient({ ...operation, id: operation.clientId });
  addClient(state, client);
  context.emit({ kind: "store client", client });
  const turn = old === undefined ? "Connected" : "Replaced old client";
  context.debug(() => `[Client:${client.id}] ${turn} (Inbox=${client.heartbeatInbox})`);
  armHeartbeat(context, client, now + context.settings.heartbeatInterval);
  return DONE;
}

export function disconnect(context: Context, operation: Disconnect, now: Millis): Outcome {
  const client = clientRemovedBy(context.state, operation);
  if (client === undefined) return refused(Text.unknownClientId);
  removeClient(context, client, now);
  return DONE;
}

/** Returns the registered client that the operation closes or replaces. */
function clientRemovedBy(state: State, operation: Connect | Disconnect): Client | undefined {
  const client = state.clients.get(operation.clientId);
  if (operation.kind === "connect") return operation.replace ? client : undefined;
  const { heartbeatInbox = "" } = operation;
  return heartbeatInbox === "" || heartbeatInbox === client?.heartbeatInbox ? client : undefined;
}

/**
 * Unregisters a client and closes its subscriptions. The client record is deleted last, so that a crash in between
 * leaves no subscription without a client.
 */
function removeClient(context: Context, client: Client, now: Millis): void {
  const { state } = context;
  for (const subscription of [...client.subscriptions]) close(context, subscription, now);
  state.clients.delete(client.id);
  const key = latin1(client.connId);
  if (state.clientsByConnId.get(key) === client) state.clientsByConnId.delete(key);
  context.emit({ kind: "forget client", clientId: client.id });
  context.debug(() => `[Client:${client.id}] Closed (Inbox=${client.heartbeatInbox})`);
  armHeartbeat(context, client, Infinity);
}

/** Handles the heartbeat timer: requests a heartbeat. */
export function heartbeatDue(context: Context, client: Client): void {
  if (!context.leading || client.awaitingHeartbeat) return;
  client.awaitingHeartbeat = true;
  client.pinged = false;
  context.emit({ kind: "heartbeat", clientId: client.id });
}

/** Handles the reply to a heartbeat, or its timeout. */
export function heartbeat(context: Context, client: Client, replied: boolean, now: Millis): void {
  if (!context.leading || !client.awaitingHeartbeat) return;
  client.awaitingHeartbeat = false;
  const wasSuspect = client.missedHeartbeats > 0;
  client.missedHeartbeats = replied ? 0 : client.missedHeartbeats + 1;
  if (wasSuspect === replied) {
    for (const subscription of client.subscriptions) subscription.suspect = !replied;
  }
  const { heartbeatInterval, heartbeatFailCount } = context.settings;
  armHeartbeat(context, client, now + (client.pinged && !replied ? HEARTBEAT_RETRY : heartbeatInterval));
  if (client.missedHeartbeats <= heartbeatFailCount) return;
  context.log("error", `[Client:${client.id}] Timed out on heartbeats`);
  context.emit({ kind: "evict client", clientId: client.id });
}

/** Handles a ping: a client that missed heartbeats gets the next one immediately. */
export function pinged(context: Context, client: Client, now: Millis): void {
  if (!context.leading || client.missedHeartbeats === 0) return;
  if (client.awaitingHeartbeat) client.pinged = true;
  else armHeartbeat(context, client, now + HEARTBEAT_RETRY);
}

export function armHeartbeat(context: Context, client: Client, at: Millis): void {
  if (context.leading) context.emit({ kind: "wake", key: `heartbeat/${client.id}`, at });
}
