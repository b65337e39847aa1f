/**
 * The NATS server inside the process: clients, subjects, security, buses for the server itself.
 * Knows the wire format, the network, the clock and chance through their ports.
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
export { startNatsServer, unusedNatsServer } from "./startup.ts";
export { LeafPortFailed } from "./leaves/mod.ts";
export { RoutePortFailed } from "./routes/mod.ts";
export { WebSocketPortFailed } from "./web_socket_port.ts";
