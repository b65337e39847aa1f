/** A listener goes on after an accept has failed. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { TEST_TIMEOUT } from "../../../tests/support/deadline.ts";
import { systemNetwork } from "./network.ts";
import { isFailureOfOnePeer } from "./network_failures.ts";

const network = systemNetwork();
const ignore = Deno.build.os !== "linux";

Deno.test("an error that concerns one peer is told from one that would repeat", () => {
  const numbered = (number: number) => new Error(`text (os error ${number})`);
  for (const number of [1, 64, 71, 92, 95, 100, 101, 103, 104, 107, 110, 112, 113]) {
    assert.ok(isFailureOfOnePeer(numbered(number), "linux"), `${number}`);
  }
  // EBADF, ENOMEM, EINVAL, ENFILE, EMFILE and ENOBUFS.
  for (const number of [9, 12, 22, 23, 24, 105]) assert.ok(!isFailureOfOnePeer(numbered(number), "linux"), `${number}`);
  assert.ok(!isFailureOfOnePeer(numbered(64), "darwin"));
  assert.ok(isFailureOfOnePeer(new Deno.errors.ConnectionAborted(), "darwin"));
});

Deno.test({ name: "connections that were reset before the accept are skipped", ignore }, async () => {
  const listener = await network.listen({ host: "127.0.0.1", port: 0 });
  for (let i = 0; i < 5; i++) {
    const check = connect(listener.address.port, "127.0.0.1");
    await once(check, "connect");
    await once(check.resetAndDestroy(), "close");
  }
  const client = await network.dial(listener.address, { timeout: TEST_TIMEOUT });
  const server = (await listener.accept())!;
  assert.deepEqual(server.remote, client.local);
  for (const each of [client, server, listener]) each.close();
});

for (const forWebSocket of [false, true]) {
  Deno.test(
    { name: `a port recovers from a lack of descriptors; stream socket: ${forWebSocket}`, ignore },
    async () => {
      const program = `
      import { systemNetwork } from "${import.meta.resolve("./network.ts")}";
      const listener = await systemNetwork().listen({ host: "127.0.0.1", port: 0, forWebSocket: ${forWebSocket} });
      const dial = () => Deno.connect({ hostname: "127.0.0.1", port: listener.address.port });
      // The runtime sets up its signal handling late, and panics without a free descriptor. A server has listeners.
      Deno.addSignalListener("SIGHUP", () => {});
      const files = [];
      try {
        for (;;) files.push(Deno.openSync("/dev/null"));
      } catch {
        files.pop().close();
      }
      await dial();
      // The stream socket reports no failure, so only time shows that it has tried.
      const accepting = listener.accept().catch(() => undefined);
      await new Promise((resolve) => setTimeout(resolve, 50));
      for (const file of files) file.close();
      await dial();
      console.log((await accepting ?? await listener.accept()).remote.host);
      Deno.exit();`;
      const { stdout, stderr } = await new Deno.Command("sh", {
        args: ["-c", 'ulimit -n 100 && exec "$0" eval "$1"', Deno.execPath(), program],
        signal: AbortSignal.timeout(TEST_TIMEOUT),
      }).output();
      assert.equal(new TextDecoder().decode(stdout), "127.0.0.1\n", new TextDecoder().decode(stderr));
    },
  );
}
