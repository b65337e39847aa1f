/** A NATS plugin without any network, for offline work on a store. */
import type { MessageBus } from "../../ports/message_bus.ts";
import type { BusPlugin, Nats } from "../registry.ts";

const silentBus: MessageBus = {
  connected: false,
  maxPayload: 1024 * 1024,
  url: "",
  subscribe: () => ({ unsubscribe() {} }),
  publish: () => false,
  publishRequest: () => false,
  request: () => Promise.resolve({ kind: "no responders" }),
  flush: () => Promise.resolve(),
  onBatchEnd() {},
  onConnection() {},
  close: () => Promise.resolve(),
};

const nobody: Nats = {
  url: "",
  connect: () => silentBus,
  page: () => undefined,
  reload() {},
  close: () => Promise.resolve(),
};

export const noNats: BusPlugin = { start: () => Promise.resolve(nobody) };
