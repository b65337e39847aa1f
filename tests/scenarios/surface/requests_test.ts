/** Holds a server with a system account to the requests and the events of the table. */
import assert from "node:assert/strict";
import { connect } from "@nats-io/transport-node";
import { matches } from "../../../src/protocol/subjects/subjects.ts";
import { eventually, TEST_TIMEOUT } from "../../support/deadline.ts";
import { scenario } from "../../support/scenario.ts";
import { serverInProcess } from "../../support/server_in_process.ts";
import { checkRows, isDelegated, ROWS } from "./table.ts";

const CONFIG = `system_account: SYS
accounts { SYS { users: [{ user: system, password: p }] }, A { jetstream: enabled, users: [{ user: account, password: p }] } }`;

scenario("each request is served, or refused with its remedy", async (fixture) => {
  const { server } = await serverInProcess(fixture, CONFIG);
  const login = async (user: string) => {
    const client = await connect({ servers: server.url, user, pass: "p" });
    fixture.finally(() => client.close());
    return client;
  };
  const [system, account] = [await login("system"), await login("account")];
  const events: string[] = [];
  for (const pattern of ["$SYS.ACCOUNT.>", "$SYS.SERVER.>", "$SYS.JSC.>", "$JS.EVENT.>"]) {
    system.subscribe(pattern, { callback: (_, { subject }) => void events.push(subject) });
  }
  await checkRows("requests", async ({ place, status, name, sample, note }) => {
    const client = place === "system" ? system : account;
    const subject = name.replace(".ID.", `.${system.info!.server_id}.`);
    const reply = await client.request(subject, sample, { timeout: TEST_TIMEOUT }).catch((error: Error) => error);
    if (reply instanceof Error) return status === "absent" ? undefined : reply.message;
    const error = reply.string().startsWith("{") ? reply.json<{ error?: { description: string } }>().error : undefined;
    if (name.includes("STREAM.CREATE")) await account.request("s.a", "x", { timeout: TEST_TIMEOUT });
    if (status === "works") return reply.headers?.hasError ? reply.headers.description : error?.description;
    return error?.description.includes(note) ? undefined : reply.string();
  });
  await assert.rejects(login("nobody"));
  await (await login("account")).close();
  await eventually(() => events.find((subject) => subject.endsWith(".DISCONNECT")), "the last event");
  // The count of connections is published after a delay.
  await eventually(() => events.find((subject) => subject === "$SYS.SERVER.ACCOUNT.A.CONNS"), "the count");
  await system.flush();
  await checkRows("events", ({ status, name }) => {
    const isSent = events.some((subject) => matches(name, subject));
    return isSent === (status === "works") ? undefined : isSent ? "sent" : "missing";
  });
});

Deno.test("a row that these tests cannot reach is named in the file of its note", () => {
  const missing = ROWS.filter(isDelegated)
    .filter(({ name, note }) => !Deno.readTextFileSync(new URL(`../../../${note}`, import.meta.url)).includes(name));
  assert.deepEqual(missing.map(({ name }) => name), []);
});
