/** Replays the requests that tests/interop/official_clients_test.ts has recorded, without building the clients. */
import assert from "node:assert/strict";
import {
  outcomeOf,
  type RecordedRequest,
  type Recording,
  recordingOf,
} from "../../support/jetstream/client_recordings.ts";
import { type RawClient, standalone, threeNodes, virtualTest } from "./virtual_jetstream.ts";

async function replay(client: RawClient, requests: readonly RecordedRequest[]): Promise<void> {
  assert.ok(requests.length > 0);
  for (const { subject, body, headers, outcome } of requests) {
    const reply = await client.request(subject, body, headers);
    assert.equal(reply && outcomeOf(reply.headers, reply.text), outcome, `${subject} ${body}: ${reply?.text}`);
  }
}

for (const name of ["go", "rust", "java", "python", "javascript"]) {
  for (const start of [standalone, threeNodes]) {
    virtualTest(
      `${start.name}: the requests of the ${name} client get their replies`,
      () => start(),
      async (servers) => {
        const { beforeRestart, afterRestart }: Recording = JSON.parse(Deno.readTextFileSync(recordingOf(name)));
        await replay(servers.client, beforeRestart);
        await servers.clock.advance(1_000);
        await servers.restart();
        await replay(servers.client, afterRestart);
      },
    );
  }
}
