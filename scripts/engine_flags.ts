export { RUNTIME_ENVIRONMENT } from "../src/system/runtime_environment.ts";

/**
 * V8 starts with a 16 MiB young generation. The server allocates many short-lived objects, and with the default size a
 * busy node spends a fifth of its CPU time collecting them. The server also requests collections, when it is idle or near
 * its memory limit. Without `--expose-gc` the runtime turns each request into two full, compacting collections. The
 * runtime runs V8's marking tasks back to back without handling input, so marking is left to its other threads and to
 * allocation. On a large host the young generation grows to 32 MiB, and copying its survivors can take 80 ms, so it is
 * collected when half full. A maximum size would also apply to small hosts, and exceed their memory. The hundreds of
 * functions on a request's path become hot together. A busy background thread frees their compilations late, which can hold
 * 20 MB, so the main thread frees them. V8's memory reducer would add two full collections to the server's own after each
 * period of work.
 */
export const ENGINE_FLAGS = [
  "--v8-flags=--min-semi-space-size=16,--minor-gc-task-trigger=50,--no-incremental-marking-task,--no-maglev-destroy-on-background,--no-memory-reducer,--expose-gc",
] as const;
