import assert from "node:assert/strict";
import { defaultOptions } from "../config/mod.ts";
import { silentLog } from "../ports/log.ts";
import type { RunningServer } from "../compose/serve.ts";
import { ProcessFiles } from "./process_files.ts";

Deno.test("the ports file lists every local address for a wildcard listener", async () => {
  const folder = await Deno.makeTempDir();
  const options = defaultOptions();
  Object.assign(options.nats, { portsFileDir: folder, host: "0.0.0.0", httpHost: "127.0.0.1" });
  options.nats.cluster.host = "::";
  options.nats.webSocket.host = "127.0.0.1";
  const urls = {
    ...{ url: "nats://0.0.0.0:4222", monitorUrl: "http://127.0.0.1:8222", routeUrl: "nats://[::]:6222" },
    webSocketUrl: "wss://127.0.0.1:443",
  };
  const files = new ProcessFiles(options, silentLog);
  files.started(urls as Partial<RunningServer> as RunningServer);
  const [file] = [...Deno.readDirSync(folder)];
  const ports = JSON.parse(await Deno.readTextFile(`${folder}/${file!.name}`));
  const addresses = Deno.networkInterfaces().map(({ address }) => address.includes(":") ? `[${address}]` : address);
  assert.deepEqual(ports, {
    nats: addresses.map((address) => `nats://${address}:4222`),
    monitoring: ["http://127.0.0.1:8222"],
    cluster: addresses.map((address) => `nats://${address}:6222`),
    websocket: ["wss://127.0.0.1:443"],
  });
  files.stopped();
  assert.deepEqual([...Deno.readDirSync(folder)], []);
  await Deno.remove(folder);
});

Deno.test("the ports file is never written in place, where a launcher could read half of it", async () => {
  const folder = await Deno.makeTempDir();
  const options = defaultOptions();
  Object.assign(options.nats, { portsFileDir: folder, host: "127.0.0.1" });
  const at = (url: string) => ({ url, monitorUrl: "", routeUrl: "", webSocketUrl: "" }) as RunningServer;
  const files = new ProcessFiles(options, silentLog);
  files.started(at("nats://127.0.0.1:1"));
  const { name } = [...Deno.readDirSync(folder)][0]!;
  const reader = await Deno.open(`${folder}/${name}`);
  files.started(at("nats://127.0.0.1:2"));
  assert.deepEqual(await new Response(reader.readable).json(), { nats: ["nats://127.0.0.1:1"] });
  assert.deepEqual(JSON.parse(await Deno.readTextFile(`${folder}/${name}`)), { nats: ["nats://127.0.0.1:2"] });
  assert.deepEqual([...Deno.readDirSync(folder)].map((entry) => entry.name), [name]);
  await Deno.remove(folder, { recursive: true });
});
