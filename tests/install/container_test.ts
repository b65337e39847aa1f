/**
 * The container image replaces the official one: it serves the store that the official image wrote as root, while
 * running as a non-root user on a read-only file system. Needs Linux, root, debootstrap, and a prior
 * `deno task compile`.
 */
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { cannotContain, Image, run } from "../support/processes/container.ts";
import { freePort } from "../support/ports.ts";
import { scenario } from "../support/scenario.ts";

const official = fileURLToPath(new URL("../golden/store_tiny", import.meta.url));

scenario("containers take over the store of the official image, and stop on request", async (fixture) => {
  const image = await Image.build(`${fixture.folder}/image`);
  const volume = `${fixture.folder}/volume`;
  Deno.mkdirSync(volume);
  await run("cp", "-r", official, `${volume}/store`);
  await run("chmod", "-R", "go=", volume);
  const published = ["hello", "world!"];
  for (const starter of ["docker", "kubernetes"] as const) {
    if (starter === "kubernetes") {
      // As its `fsGroup` does.
      await run("chgrp", "-R", "10001", volume);
      await run("chmod", "-R", "g+rwX", volume);
    }
    const port = freePort();
    const flags = ["-a", "127.0.0.1", "-p", "-1", "-m", String(port), "-cid", "tiny"];
    using container = image.start(fixture, starter, volume, [...flags, "-store", "file", "-dir", "/data/store"]);
    await container.server.ready();
    assert.equal(container.user, 10_001);
    assert.ok(await container.isHealthy());
    // Written for the official image's shell.
    const probe = `state=$(wget -qO- 127.0.0.1:${port}/streaming/serverz) && [[ $state == *STANDALONE* ]]`;
    assert.ok(await container.succeeds("/bin/sh", "-c", `${probe} && nc -z 127.0.0.1 ${port}`));
    const client = await fixture.client(await container.server.natsUrl(), starter, { clusterId: "tiny" });
    await client.publish("foo", starter);
    published.push(starter);
    const messages = await (await client.subscribe("foo", { start: "first" })).take(published.length);
    assert.deepEqual(messages.map(({ text }) => text), published);
    await client.close();
    assert.equal(await container.stop(), 143);
  }
}, { ignore: cannotContain() });
