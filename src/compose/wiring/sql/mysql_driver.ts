/** Isolates the MySQL package in a module, so that it is loaded only when needed. */
// deno-lint-ignore-file no-import-prefix
import mysql from "npm:mysql2@3.27.0";
import { hideChain, type TlsFiles, type TlsSocket } from "./database_errors.ts";

export { createPool } from "npm:mysql2@3.27.0/promise";

/** The private part of the package's connection that starts TLS. */
interface Upgrading {
  readonly config: { readonly host: string; readonly ssl: TlsFiles };
  readonly stream: TlsSocket;
  startTLS(done: (error?: Error) => void): void;
}

// The package has no option for a check of the server. It sends the password when `done` is called without an error.
const { prototype } = (mysql as unknown as { PoolConnection: { prototype: Upgrading } }).PoolConnection;
const { startTLS } = prototype;
prototype.startTLS = function (done) {
  const { host, ssl: { check } } = this.config;
  startTLS.call(this, (error) => done(error ?? check?.(host, this.stream)));
  hideChain(this.stream);
};
