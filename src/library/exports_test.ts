/** The library's exports never disappear. Type-checking this file covers the exported types. */
import assert from "node:assert/strict";
import type {
  BusPlugin,
  Duration,
  Host,
  JournalContext,
  JournalPlugin,
  Log,
  Nats,
  Options,
  RunningServer,
  ServerExtras,
  ServerFlags,
  Size,
  Store,
  StorePlugin,
  StreamingServer,
  System,
} from "../../mod.ts";
import * as library from "../../mod.ts";

/** The types of the first release, used in one place each. */
type Released =
  | [BusPlugin, Host, JournalContext, JournalPlugin, Log, Nats, Options, RunningServer, ServerExtras]
  | [Duration, Size, ServerFlags, Store, StorePlugin, StreamingServer, System];

/** Plugins implement and call these members. A renamed optional one would be ignored without an error. */
type ReleasedMembers = [
  Pick<BusPlugin, "start">,
  Pick<
    JournalContext,
    "options" | "system" | "nats" | "connect" | "recovered" | "nuid" | "seal" | "gathers" | "onFatal"
  >,
  Pick<JournalPlugin, "check" | "wrap" | "open">,
  Pick<
    Nats,
    | "url"
    | "routeUrl"
    | "webSocketUrl"
    | "connect"
    | "obstacleToJetStream"
    | "account"
    | "page"
    | "answerWith"
    | "announce"
    | "greetClients"
    | "reload"
    | "lameDuck"
    | "close"
  >,
  Pick<
    RunningServer,
    "url" | "routeUrl" | "webSocketUrl" | "monitorUrl" | "serverId" | "page" | "reload" | "lameDuck" | "stop"
  >,
  Pick<
    Store,
    | "name"
    | "tryLock"
    | "confirmLock"
    | "readOwner"
    | "writeOwner"
    | "recover"
    | "init"
    | "limitsOf"
    | "obstacleTo"
    | "reach"
    | "createChannel"
    | "deleteChannel"
    | "addClient"
    | "deleteClient"
    | "maintain"
    | "settle"
    | "close"
  >,
  Pick<StorePlugin, "open" | "nodeOf" | "disownment" | "gathers">,
  Pick<Log, "fatal" | "error" | "warn" | "notice" | "debug" | "trace" | "debugging" | "tracing">,
];

Deno.test("the library exports all that its first release did", () => {
  const released = ["Registry", "ServerFailed", "StartFailed", "StoreFailed", "NetworkFailed", "VERSION"];
  const functions = ["builtIns", "serve", "startServer"];
  for (const name of [...released, ...functions]) assert.ok(name in library, name);
  const types: Released | ReleasedMembers | undefined = undefined;
  assert.equal(types, undefined);
});

Deno.test("built-in plugins are available synchronously, and registries are independent", () => {
  const registry = library.builtIns().add("store", "mine", library.builtIns().get("store", "memory"));
  assert.deepEqual(registry.list("store"), ["MEMORY", "FILE", "SQL", "MINE"]);
  assert.deepEqual(library.builtIns().list("store"), ["MEMORY", "FILE", "SQL"]);
  assert.deepEqual(library.builtIns().list("journal"), ["solo", "raft"]);
  assert.deepEqual(library.builtIns().list("bus"), ["embedded", "external", "none"]);
});
