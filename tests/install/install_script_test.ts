/** Runs `install.sh` of a locally built release, fetched from a web server. Skipped when there is no release. */
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { type Scenario, scenario } from "../support/scenario.ts";
import { reportSkip } from "../support/skips.ts";

const release = fileURLToPath(new URL("../../dist/release", import.meta.url));
const ignore = !await Deno.stat(`${release}/SHA256SUMS`).then(() => true, () => false);
if (ignore) reportSkip("no release; make one with `deno task release --host-only`");

/** Serves the release; `change` may give other bytes for a file. */
function published(fixture: Scenario, change = (_name: string, bytes: Uint8Array<ArrayBuffer>) => bytes): string {
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, async ({ url }) => {
    const name = new URL(url).pathname.replace("/v1/", "");
    const bytes = await Deno.readFile(`${release}/${name}`).catch(() => undefined);
    return bytes === undefined ? new Response("", { status: 404 }) : new Response(change(name, bytes));
  });
  fixture.finally(() => server.shutdown());
  return `http://127.0.0.1:${server.addr.port}/v1/`;
}

async function install(
  fixture: Scenario,
  ...args: string[]
): Promise<{ code: number; stdout: string; stderr: string }> {
  const command = new Deno.Command("sh", {
    args: [`${release}/install.sh`, ...args],
    cwd: fixture.folder,
    env: { HOME: fixture.folder },
    stdin: "null",
  });
  const { code, stdout, stderr } = await command.output();
  return { code, stdout: new TextDecoder().decode(stdout), stderr: new TextDecoder().decode(stderr) };
}

scenario("the script installs the binary for this platform, which serves a client", async (fixture) => {
  const address = published(fixture);
  // The second run overwrites the installed binary.
  for (const _ of [1, 2]) {
    const { code, stdout, stderr } = await install(fixture, address, "own/bin");
    assert.equal(code, 0, stderr);
    assert.match(stdout, /^nats-streaming-server version .*, git commit: /);
    assert.match(stdout, /\ninstalled as \/.*\/own\/bin\/nats-streaming-server\n/);
  }
  const { url } = await fixture.server([], { command: [`${fixture.folder}/own/bin/nats-streaming-server`] });
  const client = await fixture.client(url, "me");
  await client.publish("foo", "Hello");
  const [message] = await (await client.subscribe("foo", { start: "first" })).take(1);
  assert.equal(message!.text, "Hello");
  await client.close();
}, { ignore });

scenario("the script refuses a corrupt or missing download", async (fixture) => {
  const damaged = published(fixture, (name, bytes) => {
    if (name.endsWith(".tar.gz")) bytes[bytes.length >> 1]! ^= 1;
    return bytes;
  });
  for (
    const [address, problem] of [
      [damaged, /^install\.sh: nats-streaming-server-\S+ is damaged: its sum is not the one in SHA256SUMS$/m],
      [`${damaged}none`, /^install\.sh: cannot fetch http:\S+\/none\/SHA256SUMS$/m],
      ["", /^install\.sh: no release: give the address of the folder that has SHA256SUMS$/m],
    ] as const
  ) {
    const { code, stderr } = await install(fixture, address, "bin");
    assert.equal(code, 1);
    assert.match(stderr, problem);
    await assert.rejects(Deno.stat(`${fixture.folder}/bin/nats-streaming-server`));
  }
}, { ignore });
