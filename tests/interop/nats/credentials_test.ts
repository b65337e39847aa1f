/** Official clients with credentials at the embedded server, whose accounts an operator describes. */
import assert from "node:assert/strict";
import { connect, credsAuthenticator } from "@nats-io/transport-node";
import { makeCredentials } from "../../support/nats/nats_credentials.ts";
import { withConfigured } from "../../support/nats/configured_nats.ts";

Deno.test("the official client logs in with a credentials file, and is refused with another's", async () => {
  const { config, credentials } = makeCredentials();
  await withConfigured(config, async ({ address: { port } }) => {
    const servers = `127.0.0.1:${port}`;
    const as = (text: string) =>
      connect({ servers, authenticator: credsAuthenticator(new TextEncoder().encode(text)) });
    const client = await as(credentials);
    const subscription = client.subscribe("ask", { callback: (_, message) => void message.respond("here") });
    assert.equal((await client.request("ask")).string(), "here");
    subscription.unsubscribe();
    await client.close();
    await assert.rejects(as(makeCredentials().credentials), /Authorization Violation/i);
    await assert.rejects(connect({ servers }), /Authorization Violation/i);
  });
});
