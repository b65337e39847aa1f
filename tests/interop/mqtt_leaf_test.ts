/** The MQTT clients of a nats-server and the NATS clients of this server reach each other over a leaf connection. */
import assert from "node:assert/strict";
import { versions } from "../support/processes/go_mesh.ts";
import { withEmbedded } from "../support/nats/embedded_nats.ts";
import { hubOptions, leafed, leafPort } from "../support/nats/leaves.ts";
import { startNatsServer } from "../support/processes/nats_server.ts";
import { freePort } from "../support/ports.ts";
import { quietConnect, RawNatsClient } from "../support/nats/raw_nats_client.ts";

/** Builds an MQTT 3.1.1 packet. Strings are length-prefixed. */
function packet(kind: number, ...parts: readonly (string | readonly number[])[]): Uint8Array {
  const bytes = parts.flatMap((part) =>
    typeof part === "string" ? [part.length >> 8, part.length & 255, ...new TextEncoder().encode(part)] : part
  );
  return Uint8Array.from([kind, bytes.length, ...bytes]);
}

async function heardFrom(connection: Deno.Conn): Promise<Uint8Array> {
  const buffer = new Uint8Array(1_000);
  return buffer.subarray(0, await connection.read(buffer) ?? 0);
}

for (const [version, path] of Object.entries(versions)) {
  Deno.test(`MQTT clients of a leaf node (${version}) publish to ours, and hear what is published here`, async () => {
    const [mqttPort, folder] = [freePort(), await Deno.makeTempDir()];
    await withEmbedded(hubOptions(), async (hub) => {
      const leaf = await startNatsServer({
        path,
        config: `server_name: things
          jetstream { store_dir: "${folder}" }
          mqtt { listen: "127.0.0.1:${mqttPort}" }
          leafnodes { remotes: [{ url: "nats://127.0.0.1:${leafPort(hub)}" }] }`,
      });
      const thing = await Deno.connect({ hostname: "127.0.0.1", port: mqttPort });
      const client = await RawNatsClient.connect(hub.address.port);
      try {
        await leafed(hub);
        await thing.write(packet(0x10, "MQTT", [4, 2, 0, 60], "thermometer"));
        assert.deepEqual([...await heardFrom(thing)], [0x20, 2, 0, 0]);
        await thing.write(packet(0x82, [0, 1], "shop/+", [0]));
        assert.equal((await heardFrom(thing))[0], 0x90);
        await client.ask(`${quietConnect()}SUB home.* 1\r\n`);
        while (!client.received.includes("MSG")) {
          await thing.write(packet(0x30, "home/hall", [50, 49]));
          await client.ask("");
        }
        assert.match(client.take(), /^MSG home\.hall 1 2\r\n21\r\n/);
        await client.ask("PUB shop.open 3\r\nyes\r\n");
        assert.deepEqual(await heardFrom(thing), packet(0x30, "shop/open", [121, 101, 115]));
      } finally {
        thing.close();
        await client.close();
        await leaf.stop();
      }
    });
    await Deno.remove(folder, { recursive: true });
  });
}
