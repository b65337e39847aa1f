import assert from "node:assert/strict";
import { dialTcp } from "./tcp_dial.ts";

/** Lets a dial time out while `connect` replaces the runtime's function. */
async function timeOut(connect: (signal: AbortSignal) => Promise<unknown>): Promise<void> {
  const original = Deno.connect;
  Deno.connect = (({ signal }: Deno.ConnectOptions) => connect(signal!)) as typeof Deno.connect;
  try {
    const expected = { code: "ETIMEDOUT", message: "dial: no reply in 0 ms" };
    await assert.rejects(dialTcp({ host: "127.0.0.1", port: 1 }, 0, "dial"), expected);
  } finally {
    Deno.connect = original;
  }
}

Deno.test("a connection that is established as its dial times out is closed, not aborted", async () => {
  const handshake = Promise.withResolvers<void>();
  const outcome = Promise.withResolvers<string>();
  await timeOut(async (signal) => {
    await handshake.promise;
    // The runtime drops an established connection without closing it if the signal was aborted.
    if (signal.aborted) outcome.resolve("leaked");
    signal.throwIfAborted();
    return { close: () => outcome.resolve("closed") };
  });
  handshake.resolve();
  assert.equal(await outcome.promise, "closed");
});

Deno.test("a dial that gets no response is aborted after its timeout", async () => {
  const aborted = Promise.withResolvers<string>();
  await timeOut(async (signal) => {
    signal.onabort = () => aborted.resolve(signal.reason.name);
    await aborted.promise;
    signal.throwIfAborted();
  });
  assert.equal(await aborted.promise, "AbortError");
});
