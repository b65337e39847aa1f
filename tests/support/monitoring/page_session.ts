/** Sends the requests of the status page without a browser. */
import assert from "node:assert/strict";

/** Signs in. The returned function resolves with the fields of the reply and its HTTP `status`. */
export async function pageSession(base: string, user: string, password: string) {
  let cookie = "";
  const post = async (path: string, body: object, more: Readonly<Record<string, string>> = {}) => {
    const headers = { "Content-Type": "application/json", "Origin": base, "Cookie": cookie, ...more };
    const response = await fetch(`${base}/streaming/${path}`, { method: "POST", headers, body: JSON.stringify(body) });
    cookie = response.headers.get("Set-Cookie")?.split(";")[0] ?? cookie;
    return { ...await response.json(), status: response.status };
  };
  assert.equal((await post("login", { user, password })).status, 200);
  return post;
}
