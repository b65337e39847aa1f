/** Isolates the MySQL package in a module, so that it is loaded only when needed. */
// deno-lint-ignore-file no-import-prefix
import mysql from "npm:mysql2@3.27.0";
import { hideChain, type TlsFiles, type TlsSocket } from "./database_errors.ts";

export { createPool } from "npm:mysql2@3.27.0/promise";

/** The private part of the package's connection that starts TLS and reads packets. */
interface Internals {
  readonly config: { readonly host: string; readonly ssl: TlsFiles };
  readonly stream: TlsSocket;
  startTLS(done: (error?: Error) => void): void;
  handlePacket(packet: unknown): void;
}

// The package has no option for a check of the server. It sends the password when `done` is called without an error.
const { prototype } = (mysql as unknown as { PoolConnection: { prototype: Internals } }).PoolConnection;
const { startTLS, handlePacket } = prototype;
prototype.startTLS = function (done) {
  const { host, ssl: { check } } = this.config;
  startTLS.call(this, (error) => done(error ?? check?.(host, this.stream)));
  hideChain(this.stream);
};

// The package parses a packet that no statement awaits in an event handler, where an error would end the process.
prototype.handlePacket = function (packet) {
  try {
    handlePacket.call(this, packet);
  } catch (cause) {
    this.stream.destroy(new Error(`the database's reply is damaged: ${(cause as Error)?.message}`, { cause }));
  }
};
