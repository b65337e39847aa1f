/**
 * V8 starts with a 16 MiB young generation. The server allocates many short-lived objects, and with the default size a
 * busy node spends a fifth of its CPU time collecting them.
 */
export const ENGINE_FLAGS = ["--v8-flags=--min-semi-space-size=16"] as const;

/**
 * Makes Tokio poll for I/O between any two tasks. By default a busy runtime polls once in 61 tasks, which delays input
 * from clients and peers. It also takes up to 1,024 events per poll, of which a task handles only 128 before it starts
 * over, so thousands of sockets that become ready at once cost quadratic time.
 */
export const RUNTIME_ENVIRONMENT = { DENO_TOKIO_EVENT_INTERVAL: "2", DENO_TOKIO_MAX_IO_EVENTS_PER_TICK: "64" } as const;
