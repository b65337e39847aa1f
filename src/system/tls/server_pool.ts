/**
 * Reuses the server objects of `node:tls`, whose creation takes a quarter of a handshake's CPU time. An object serves one
 * handshake at a time, because its events do not tell which stream they belong to.
 */
import type { Duplex } from "node:stream";
import tls from "node:tls";

const IDLE_MAX = 32;

export type ServerSettings = Pick<tls.TlsOptions, "cert" | "key" | "ca" | "requestCert">;

/** The least recently used first. */
const idle: { readonly settings: ServerSettings; readonly server: tls.Server }[] = [];

/** Starts a handshake as the server. A client that no authority vouches for is not rejected: the caller must do that. */
export function acceptHandshake(
  stream: Duplex,
  settings: ServerSettings,
  ready: (socket: tls.TLSSocket) => void,
  failed: (cause: Error) => void,
): void {
  const server = takeIdle(settings) ?? tls.createServer({ ...settings, rejectUnauthorized: false });
  // A failed handshake can emit further events, so only a successful one returns its object.
  const fail = (cause: Error) => {
    server.off("secureConnection", succeed);
    failed(cause);
  };
  const succeed = (socket: tls.TLSSocket) => {
    server.off("tlsClientError", fail);
    if (idle.push({ settings, server }) > IDLE_MAX) idle.shift();
    ready(socket);
  };
  server.once("secureConnection", succeed).once("tlsClientError", fail);
  server.emit("connection", stream);
}

function takeIdle({ cert, key, ca, requestCert }: ServerSettings): tls.Server | undefined {
  const index = idle.findLastIndex(({ settings: each }) =>
    each.cert === cert && each.key === key && each.ca === ca && each.requestCert === requestCert
  );
  return index < 0 ? undefined : idle.splice(index, 1)[0]?.server;
}
