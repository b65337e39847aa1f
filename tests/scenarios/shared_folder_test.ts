/** A store in a folder that also holds unrelated files, as with `-dir .`. */
import assert from "node:assert/strict";
import { scenario } from "../support/scenario.ts";

for (const mode of ["alone", "clustered"]) {
  scenario(`${mode}: idle channels are deleted, and the user's files stay`, async (fixture) => {
    const own = ["photos/one.jpg", "orders/notes.txt", "README.md"];
    for (const path of own) {
      Deno.mkdirSync(`${fixture.folder}/${path}`.replace(/\/[^/]*$/, ""), { recursive: true });
      Deno.writeTextFileSync(`${fixture.folder}/${path}`, path);
    }
    const clustered = ["-clustered", "-cluster_bootstrap", "-cluster_node_id", "a"];
    const args = ["-store", "file", "-dir", ".", "-max_inactivity", "1s", ...(mode === "alone" ? [] : clustered)];
    const { server, url } = await fixture.server(args);
    const client = await fixture.client(url, "me");
    await client.publishMany("orders", 3);
    // A name that is already taken fails the publish, but does not crash the server.
    for (const name of ["README.md", "server.dat", "x".repeat(256)]) {
      await assert.rejects(client.publish(name, "x"), /cannot be stored/);
      await assert.rejects(client.subscribe(name), /cannot be stored/);
    }
    await server.line(/Folder "\.\/orders" of the deleted channel "orders" stays: .*: "notes\.txt"$/);
    // The subscription keeps the new channel from becoming idle.
    const subscription = await client.subscribe("orders", { start: "first" });
    await client.publishMany("orders", 2);
    const [message] = await subscription.take(2);
    assert.equal(message!.sequence, 1);
    await client.close();
    await server.terminate();
    for (const path of own) assert.equal(Deno.readTextFileSync(`${fixture.folder}/${path}`), path);
  });
}
