import assert from "node:assert/strict";
import { dialTcp } from "./tcp_dial.ts";

Deno.test("a connection that is established as its dial times out is closed, not aborted", async () => {
  const { connect } = Deno;
  const handshake = Promise.withResolvers();
  const closed = Promise.withResolvers();
  // As the runtime does, this drops an established connection without closing it if the signal was aborted.
  Deno.connect = async ({ signal }) => {
    await handshake.promise;
    if (signal.aborted) closed.resolve(false);
    signal.throwIfAborted();
    return { close: () => closed.resolve(true) };
  };
  try {
    await assert.rejects(dialTcp({ host: "127.0.0.1", port: 1 }, 0, "dial"), { code: "ETIMEDOUT" });
    handshake.resolve();
    assert.equal(await closed.promise, true);
  } finally {
    Deno.connect = connect;
  }
});

Deno.test("a dial that gets no response is aborted after its timeout", async () => {
  const { connect } = Deno;
  const aborted = Promise.withResolvers();
  Deno.connect = async ({ signal }) => {
    signal.onabort = () => aborted.resolve(signal.reason.name);
    await aborted.promise;
    signal.throwIfAborted();
  };
  try {
    await assert.rejects(dialTcp({ host: "127.0.0.1", port: 1 }, 0, "dial"), { message: "dial: no reply in 0 ms" });
    assert.equal(await aborted.promise, "AbortError");
  } finally {
    Deno.connect = connect;
  }
});
