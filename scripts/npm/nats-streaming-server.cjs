#!/usr/bin/env node
/**
 * The npm package's command: runs the server with the Deno installed beside it. The package has no install scripts,
 * because npm cannot install a git repository that has them globally (-g). Deno is an optional dependency, because Deno
 * fetches all regular dependencies whenever the sources run from a checkout.
 */
"use strict";
const { spawn } = require("node:child_process");
const { constants } = require("node:os");
const { dirname, join } = require("node:path");
const { pathToFileURL } = require("node:url");
const { dependencies } = require("../../package.json");

/** These imports are mapped to npm's installed copies, so that the server downloads nothing at run time. */
const packages = [
  "@msgpack/msgpack",
  "@msgpack/msgpack/dist.esm/index.mjs",
  "@nats-io/jetstream",
  "@nats-io/nats-core",
  "@nats-io/nats-core/internal",
  "@noble/ciphers/aes.js",
  "@noble/ciphers/chacha.js",
  "bcryptjs",
  "mysql2",
  "mysql2/promise",
  "pako",
  "pg",
  "ws",
];
const imports = Object.fromEntries(packages.map((path) => [specifierOf(path), urlOf(path)]));

const name = "nats-streaming-server";
const args = [
  "run",
  "--quiet",
  "--allow-all",
  "--no-config",
  "--no-lock",
  "--node-modules-dir=none",
  `--import-map=data:application/json,${encodeURIComponent(JSON.stringify({ imports }))}`,
  "--unstable-detect-cjs",
  "--unstable-net",
  // Otherwise the first start compiles every optional part too, which doubles its memory.
  "--unstable-lazy-dynamic-imports",
  // As in scripts/engine_flags.ts.
  "--v8-flags=--min-semi-space-size=16,--minor-gc-task-trigger=50,--no-incremental-marking-task,--no-maglev-destroy-on-background,--no-memory-reducer,--expose-gc",
  join(__dirname, "../../cli.ts"),
  ...process.argv.slice(2),
];

// Use the system's certificate authorities and the container's memory limit, and poll for I/O often (see
// src/system/runtime_environment.ts). Deno reads these variables only at start-up.
process.env.DENO_TLS_CA_STORE ??= "system,mozilla";
process.env.DENO_NO_UPDATE_CHECK ??= "1";
process.env.DENO_USE_CGROUPS ??= "1";
process.env.DENO_TOKIO_EVENT_INTERVAL ??= "2";
process.env.DENO_TOKIO_GLOBAL_QUEUE_INTERVAL ??= "1";
process.env.DENO_TOKIO_MAX_IO_EVENTS_PER_TICK ??= "64";

// `local-cluster` starts its nodes with this command (src/system/own_program.ts).
process.env.NATS_STREAMING_LAUNCHER = JSON.stringify([process.execPath, __filename]);

// With execve the server replaces this process, so it keeps the process ID and receives every signal.
if (process.execve !== undefined && process.platform !== "win32") process.execve(deno(), [name, ...args]);

// The server ends if this process is killed (src/system/wrapper_process.ts). On Windows, Node sees to that.
if (process.platform !== "win32") process.env.NATS_STREAMING_WRAPPER_PID = String(process.pid);
const server = spawn(deno(), args, { stdio: "inherit", argv0: name });
if (process.platform === "win32") {
  // The console sends these to the server too. Forwarding one would kill it before it has flushed its store.
  for (const signal of ["SIGINT", "SIGHUP"]) process.on(signal, () => {});
} else {
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP", "SIGUSR1", "SIGUSR2"]) {
    process.on(signal, () => server.kill(signal));
  }
}
server.on("error", ({ message }) => {
  console.error(`${name}: cannot run Deno: ${message}; install the package again`);
  process.exit(1);
});
server.on("exit", (code, signal) => process.exit(code ?? 128 + constants.signals[signal]));

function deno() {
  try {
    return require("deno/install_api.cjs").runInstall();
  } catch (error) {
    console.error(`${name}: there is no Deno: ${error.message}; install the package without --omit=optional`);
    process.exit(1);
  }
}

/** Returns the specifier that the sources use, such as `npm:pg@8.23.1`. */
function specifierOf(path) {
  const [name] = /^(@[^/]+\/)?[^/]+/.exec(path);
  return `npm:${name}@${dependencies[name]}${path.slice(name.length)}`;
}

function urlOf(path) {
  // `require` finds the CommonJS entries of these, whose exports an `import` cannot name.
  const entry = { pako: "pako.mjs", ws: "wrapper.mjs" }[path];
  const file = entry === undefined ? require.resolve(path) : join(dirname(require.resolve(path)), entry);
  return pathToFileURL(file).href;
}
