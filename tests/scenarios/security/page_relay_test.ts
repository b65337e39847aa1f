/** The status page's requests have the permissions of the signed-in user, and no others. */
import assert from "node:assert/strict";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect, headers } from "@nats-io/transport-node";
import { certificatePath } from "../../support/certificates.ts";
import { eventually } from "../../support/deadline.ts";
import { pageSession } from "../../support/monitoring/page_session.ts";
import { scenario } from "../../support/scenario.ts";

const configuration = (app: string) =>
  `streaming { page_login: true, username: op, password: p }
  accounts {
    A { jetstream: enabled, users: [
      { user: op, password: p }
      { user: deaf, password: p, permissions: { subscribe: "nothing" } }
      ${app}
    ] }
    B { jetstream: enabled, users: [{ user: other, password: p }] }
  }`;
const appUser = (denied: string) =>
  `{ user: app, password: p, permissions: { publish: ["a.open", "_STAN.admin.>"], subscribe { deny: "${denied}" } } }`;

// long: the steps share one server
scenario("the page relays only what its user may do", async (fixture) => {
  const write = (app: string) => Deno.writeTextFileSync(`${fixture.folder}/a.conf`, configuration(app));
  write(appUser("a.secret"));
  const { server, url } = await fixture.server(["-c", "a.conf", "-js", "-m", "-1"]);
  const base = await server.monitorUrl();
  const as = (user: string) => pageSession(base, user, "p");
  const [op, app, deaf, other] = await Promise.all([as("op"), as("app"), as("deaf"), as("other")]);
  const nats = await connect({ servers: url, user: "op", pass: "p" });
  fixture.closeAtEnd(nats);
  const { streams } = await jetstreamManager(nats);
  await streams.add({ name: "S", subjects: ["a.>"] });

  const open = { subject: "a.open", subjects: ["a.open"] };
  for (const path of ["publish", "watch"]) {
    assert.equal((await op(path, open, { Cookie: "" })).status, 401);
    assert.equal((await op(path, open, { Origin: "http://elsewhere.example" })).status, 403);
  }
  const subjects = ["", "a.open b", "a..b", "a.open 0\r\n\r\nPUB a.x", "a".repeat(5_000), 1];
  const invalid = [...subjects.map((subject) => ({ subject })), { headers: ["A: b\r\nC: d"] }, { headers: ["A"] }];
  for (const bad of [...invalid, { replies: -1 }]) assert.equal((await op("publish", { ...open, ...bad })).status, 400);
  assert.equal((await deaf("publish", { ...open, replies: 1 })).status, 403);
  assert.equal((await other("publish", { subject: "$JS.API.STREAM.DELETE.S", account: "A" })).status, 409);
  assert.equal((await op("publish", { subject: "nobody", replies: 1 })).status, 503);
  assert.equal((await streams.info("S")).state.messages, 0);

  const mixed = ["a.x", "a.open", "a.x", "a.open", "a.x"].map((subject) => app("publish", { subject }));
  assert.deepEqual((await Promise.all(mixed)).map(({ status }) => status), [403, 200, 403, 200, 403]);
  await server.line(/user "app" published to "a.open"/);

  assert.equal((await app("watch", { subjects: ["a.secret"] })).status, 403);
  const { id } = await app("watch", { subjects: ["a.*"] });
  assert.equal((await other("watch", { id })).status, 400);
  await other("watch", { id, stop: true });
  for (const subject of ["a.secret", "a.open"]) await jetstream(nats).publish(subject, `for ${subject}`);
  assert.equal((await eventually(async () => (await app("watch", { id })).messages[0], "a message")).channel, "a.open");

  // A search must not tell whether a denied message contains a text.
  const search = (request: object) => ({
    order: "channel.messages",
    request: { channel: "$JS.S", view: "messages", ...request },
  });
  assert.equal((await op("order", search({ text: "for a." }))).messages.length, 2);
  assert.equal((await app("order", search({ text: "for a.", filter: "a.open" }))).messages.length, 1);
  assert.notEqual((await app("order", search({ text: "in no message" }))).status, 200);

  // A stream without an index can remove only its oldest letters.
  await streams.add({ name: "dead", subjects: ["dead"] });
  const letter = headers();
  for (const [name, value] of Object.entries({ Channel: "$JS.S", Sequence: "1", Subject: "a.x" })) {
    letter.set(`Dead-Letter-${name}`, value);
  }
  for (const data of ["1", "2"]) await jetstream(nats).publish("dead", data, { headers: letter });
  const requeue = (sequence: number) =>
    op("order", { order: "channel.requeue", request: { channel: "dead", sequence } });
  assert.match((await requeue(2)).error, /requeue 1 first/);
  assert.equal((await requeue(1)).requeued, 1);

  for (const [user, status] of [[appUser("a.*"), 403], ["", 401]] as const) {
    write(user);
    server.signal("SIGHUP");
    await eventually(async () => (await app("watch", { id })).status === status || undefined, `status ${status}`);
  }
});

scenario("the server's certificate lets no user of the page publish or watch", async (fixture) => {
  const file = (name: string) => JSON.stringify(certificatePath(name));
  const start = async (mode: string) => {
    Deno.writeTextFileSync(
      `${fixture.folder}/a.conf`,
      `authorization { users: [{ user: "client.test", password: p }] }
      tls { cert_file: ${file("server.pem")}, key_file: ${file("server.key")}
        ca_file: ${file("authority.pem")}, ${mode}: true }
      streaming { page_login: true, username: "client.test", password: p, secure: true
        tls { client_cert: ${file("client.pem")}, client_key: ${file("client.key")} } }`,
    );
    return await (await fixture.server(["-c", "a.conf", "-m", "-1"])).server.monitorUrl();
  };
  const post = await pageSession(await start("verify"), "client.test", "p");
  for (const path of ["publish", "watch"]) {
    assert.match((await post(path, { subject: "a", subjects: ["a"] })).error, /requires a client certificate/);
  }
  await assert.rejects(pageSession(await start("verify_and_map"), "client.test", "wrong"), /401/);
});
