import assert from "node:assert/strict";
import type { ServerInfo } from "./library.ts";
import { ServerList } from "./server_list.ts";
import { parseServerUrl } from "./server_url.ts";

function list(...urls: string[]): ServerList {
  return new ServerList(urls.map(parseServerUrl));
}

/** The next servers that are tried. */
function next(servers: ServerList, count: number): (string | undefined)[] {
  return Array.from({ length: count }, () => servers.selectServer()?.listen);
}

/** Makes the current server advertise these URLs. */
function tell(servers: ServerList, ...connect_urls: string[]) {
  return servers.update({ connect_urls } as unknown as ServerInfo);
}

Deno.test("each server is tried once until one replies, and then they rotate for ever", () => {
  const servers = list("a:1", "b:1");
  assert.deepEqual(next(servers, 3), ["a:1", "b:1", undefined]);
  servers.getCurrentServer().didConnect = true;
  assert.deepEqual(next(servers, 4), ["a:1", "b:1", "a:1", "b:1"]);
  servers.clear();
  assert.deepEqual(next(servers, 1), [undefined]);
});

Deno.test("discovered servers follow the configured ones, and are dropped when no longer advertised", () => {
  const servers = list("a:1", "B:1");
  servers.selectServer()!.didConnect = true;
  assert.deepEqual(tell(servers, "a:1", "b:1", "C:1", "[::2]:1"), { added: ["c:1", "[::2]:1"], deleted: [] });
  assert.deepEqual(next(servers, 4), ["b:1", "c:1", "[::2]:1", "a:1"]);
  assert.deepEqual(next(servers, 2), ["b:1", "c:1"]);
  // The one in use stays.
  assert.deepEqual(tell(servers, "d:1"), { added: ["d:1"], deleted: ["[::2]:1"] });
  assert.deepEqual(next(servers, 4), ["d:1", "a:1", "b:1", "c:1"]);
  assert.deepEqual(tell(servers, "d:1"), { added: [], deleted: [] });
  assert.deepEqual(next(servers, 2), ["d:1", "a:1"]);
});

Deno.test("an empty or invalid list of servers changes nothing", () => {
  const servers = list("a:1");
  servers.selectServer();
  tell(servers, "b:1");
  const nothing = { added: [], deleted: [] };
  assert.deepEqual(tell(servers), nothing);
  assert.deepEqual(tell(servers, "", ":", "a b:1"), nothing);
  assert.deepEqual(servers.update({} as ServerInfo), nothing);
  assert.deepEqual(next(servers, 1), ["b:1"]);
});

Deno.test("a discovered server inherits the login of its advertiser, and the TLS name if it has none", () => {
  const servers = list("nats://u:p@a:1");
  servers.selectServer();
  tell(servers, "b:1", "10.0.0.1:1");
  const [named, addressed] = [servers.selectServer()!, servers.selectServer()!];
  assert.deepEqual([named.login, named.name], [{ user: "u", password: "p" }, "b"]);
  assert.deepEqual([addressed.login, addressed.name], [{ user: "u", password: "p" }, "a"]);
  // Servers that it advertises inherit the same name, because it has none of its own.
  addressed.didConnect = true;
  tell(servers, "10.0.0.2:1");
  assert.deepEqual(next(servers, 1), ["10.0.0.2:1"]);
  assert.equal(servers.getCurrentServer().name, "a");
});
