/**
 * The embedded NATS server: clients, subjects, security, and in-process buses.
 * Knows the wire format, and uses the network, the clock and randomness through their ports.
 * Must not know what the messages mean.
 */
export type {
  AccountOptions,
  AccountResolver,
  AccountStore,
  AuthorizationOptions,
  ClientTlsOptions,
  ClusterOptions,
  EmbeddedNatsOptions,
  LeafNodeOptions,
  LeafPortOptions,
  LeafRemoteOptions,
  NkeyUserOptions,
  OperatorOptions,
  PermissionRules,
  ResponseRules,
  RouteTlsOptions,
  SubjectRules,
  TlsRules,
  UserOptions,
  WebSocketPortOptions,
} from "./embedded_nats_options.ts";
export type { OwnLogin } from "./security/mod.ts";
export { NatsServer } from "./nats_server.ts";
export type { NatsServerPorts } from "./server_component.ts";
export { MqttPortFailed, startNatsServer, unusedNatsServer } from "./startup.ts";
export { LeafPortFailed } from "./leaves/mod.ts";
export { RoutePortFailed } from "./routes/mod.ts";
export { WebSocketPortFailed } from "./web_socket_port.ts";
export { isHash } from "./security/mod.ts";
