import assert from "node:assert/strict";
import { parseCommandLine } from "../config/with_files.ts";
import { openServerLog } from "./logging.ts";

Deno.test("syslog lines carry the configured name", async () => {
  const daemon = Deno.listenDatagram({ hostname: "127.0.0.1", port: 0, transport: "udp" });
  const { port } = daemon.addr as Deno.NetAddr;
  const line = async (...args: string[]) => {
    const parsed = parseCommandLine(["-remote_syslog", `udp://127.0.0.1:${port}`, ...args], {
      read: () => "",
      env: () => undefined,
    });
    assert.ok(parsed.kind === "run");
    const log = await openServerLog(parsed.options);
    log.streaming.notice("hello");
    const [bytes] = await daemon.receive();
    await log.close();
    return new TextDecoder().decode(bytes);
  };
  assert.match(await line(), / nats-streaming-server\[\d+\]: .*hello/);
  assert.match(await line("-syslog_name", "shop-1"), / shop-1\[\d+\]: .*hello/);
  daemon.close();
});
