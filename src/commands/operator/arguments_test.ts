import assert from "node:assert/strict";
import { ADMIN_OPTIONS } from "../typed_options.ts";
import { parseArguments } from "./arguments.ts";

Deno.test("an address without a scheme or a port gets those of NATS", () => {
  const urlOf = (place: string) =>
    parseArguments(["-s", place], ADMIN_OPTIONS, { environment: () => undefined } as never).options.streaming
      .natsServer;
  assert.deepEqual(["hub", "hub:1", "[::1]", "tls://hub", "u:p@hub", "a, b:1"].map(urlOf), [
    "nats://hub:4222",
    "nats://hub:1",
    "nats://[::1]:4222",
    "tls://hub:4222",
    "nats://u:p@hub:4222",
    "nats://a:4222,nats://b:1",
  ]);
});
