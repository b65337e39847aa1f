/**
 * The embedded NATS server: clients, subjects, security, and in-process buses.
 * Knows the wire format, and uses the network, the clock and randomness through their ports.
 * Must not know what the messages mean.
 */
export type {
  AccountOptions,
  AccountStore,
  AuthorizationOptions,
  ClusterOptions,
  EmbeddedNatsOptions,
  LeafNodeOptions,
  LeafPortOptions,
  LeafRemoteOptions,
  OperatorOptions,
  PermissionRules,
  RouteTlsOptions,
  TlsRules,
} from "./embedded_nats_options.ts";
export type { OwnLogin } from "./security/mod.ts";
export { NatsServer } from "./nats_server.ts";
export { MqttPortFailed, startNatsServer, unusedNatsServer } from "./startup.ts";
export { LeafPortFailed } from "./leaves/mod.ts";
export { RoutePortFailed } from "./routes/mod.ts";
export { WebSocketPortFailed } from "./listeners/web_socket_port.ts";
export { isHash } from "./security/mod.ts";
