/** Which replies end the status page's session. */
import assert from "node:assert/strict";
import { loadSession, send, session } from "./page/status_session.js";

Deno.test("a late reply to an earlier session does not sign the next user out", async () => {
  const { fetch } = globalThis;
  const waiting: ((response: Response) => void)[] = [];
  const reply = (place: number, body: object, status = 200) => waiting[place]!(Response.json(body, { status }));
  Object.assign(globalThis, {
    fetch: () => new Promise((resolve) => waiting.push(resolve)),
    document: new EventTarget(),
  });
  try {
    const [order, identity, login] = [send("order", {}), loadSession(), send("login", {})];
    reply(2, {});
    await login;
    const loaded = loadSession();
    reply(3, { user: "next" });
    await loaded;
    reply(0, { error: "closed" }, 401);
    reply(1, { user: "" });
    await Promise.all([assert.rejects(order, /closed/), identity]);
    assert.equal(session.user, "next");

    const own = send("order", {});
    reply(4, { error: "closed" }, 401);
    await assert.rejects(own, /closed/);
    assert.equal(session.user, "");
  } finally {
    globalThis.fetch = fetch;
    Reflect.deleteProperty(globalThis, "document");
  }
});
