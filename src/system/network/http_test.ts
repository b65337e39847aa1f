import assert from "node:assert/strict";
import { authority, serverIdentity, version1Identity } from "../../../tests/support/certificates.ts";
import { eventually } from "../../../tests/support/deadline.ts";
import { ownMemory } from "../../../tests/support/own_memory.ts";
import { type HttpHandler, type HttpOptions, serveHttp } from "./http.ts";

async function serving(
  options: Partial<HttpOptions>,
  handler: HttpHandler,
  run: (port: number) => Promise<void>,
): Promise<void> {
  const server = await serveHttp({ host: "127.0.0.1", port: 0, ...options }, handler);
  try {
    await run(server.address.port);
  } finally {
    await server.close();
    await server.close();
  }
}

/** Sends a raw request, so that nothing normalizes its target. */
async function raw(port: number, head: string): Promise<string> {
  const connection = await Deno.connect({ hostname: "127.0.0.1", port });
  await connection.write(new TextEncoder().encode(`${head}\r\nHost: x\r\nConnection: close\r\n\r\n`));
  return await new Response(connection.readable).text();
}

Deno.test("the handler gets method, path and query, and its response arrives", () =>
  serving({}, ({ method, path, query }) => ({
    status: 201,
    headers: { "X-Seen": `${method} ${path} ${query.get("a")}` },
    body: "text",
  }), async (port) => {
    const response = await fetch(`http://127.0.0.1:${port}/some/path?a=1%20b&c`, { method: "POST" });
    assert.equal(response.status, 201);
    assert.equal(response.headers.get("X-Seen"), "POST /some/path 1 b");
    assert.equal(await response.text(), "text");
  }));

Deno.test("paths arrive as they were sent", async () => {
  const paths: string[] = [];
  await serving({}, ({ path }) => {
    paths.push(path);
    return { status: 200, headers: {}, body: "" };
  }, async (port) => {
    for (const path of ["//x", "/./x", "/a/../b", "/"]) await raw(port, `GET ${path} HTTP/1.1`);
  });
  assert.deepEqual(paths, ["//x", "/./x", "/a/../b", "/"]);
});

Deno.test("a HEAD response has no body, but its length", async () => {
  for (const body of ["bödy", new Uint8Array(5)]) {
    await serving({}, () => ({ status: 200, headers: {}, body }), async (port) => {
      const reply = await raw(port, "HEAD / HTTP/1.1");
      assert.match(reply, /^HTTP\/1\.1 200 OK\r\n[^]*content-length: 5\r\n/i);
      assert.ok(reply.endsWith("\r\n\r\n"));
    });
  }
});

Deno.test("a handler that throws yields status 500, and the server continues", async () => {
  const errors: unknown[] = [];
  let calls = 0;
  await serving({ onError: (error) => errors.push(error) }, () => {
    if (calls++ === 0) throw new Error("broken");
    return { status: 200, headers: {}, body: "fine" };
  }, async (port) => {
    const failed = await fetch(`http://127.0.0.1:${port}/`);
    assert.equal(failed.status, 500);
    await failed.text();
    assert.equal(await (await fetch(`http://127.0.0.1:${port}/`)).text(), "fine");
  });
  assert.deepEqual(errors.map((error) => (error as Error).message), ["broken"]);
});

Deno.test("a certificate of version 1 is named as the reason why there is no HTTPS", async () => {
  const page = () => ({ status: 200, headers: {}, body: "" });
  await assert.rejects(serveHttp({ host: "127.0.0.1", port: 0, tls: version1Identity }, page), {
    message: "the certificate is of X.509 version 1, and HTTPS needs version 3",
  });
});

Deno.test("with a key and a certificate it speaks HTTPS", () =>
  serving({ tls: serverIdentity }, () => ({ status: 200, headers: {}, body: "sealed" }), async (port) => {
    const client = Deno.createHttpClient({ caCerts: [authority] });
    const response = await fetch(`https://localhost:${port}/`, { client });
    assert.equal(await response.text(), "sealed");
    client.close();
  }));

Deno.test("a port in use is EADDRINUSE", () =>
  serving({}, () => ({ status: 200, headers: {}, body: "" }), async (port) => {
    await assert.rejects(serveHttp({ host: "127.0.0.1", port }, () => ({ status: 200, headers: {}, body: "" })), {
      name: "NetworkFailed",
      code: "EADDRINUSE",
    });
  }));

Deno.test("a body in chunks arrives whole, for each client that shares it", () => {
  const body = ["a", "b"].map((text) => new TextEncoder().encode(text.repeat(600_000)));
  return serving({}, () => ({ status: 200, headers: {}, body }), async (port) => {
    for (const method of ["GET", "GET", "HEAD"]) {
      const response = await fetch(`http://127.0.0.1:${port}/`, { method, headers: { "Accept-Encoding": "identity" } });
      assert.equal(response.headers.get("Content-Length"), "1200000");
      assert.ok(await response.text() === (method === "HEAD" ? "" : "a".repeat(600_000) + "b".repeat(600_000)));
    }
  });
});

Deno.test("the port opens again after an accept has failed for lack of descriptors", {
  ignore: Deno.build.os !== "linux",
}, async () => {
  const program = `
    import { serveHttp } from "${new URL("./http.ts", import.meta.url)}";
    const files = [];
    const fill = () => {
      try {
        for (;;) files.push(Deno.openSync("/dev/null"));
      } catch {}
    };
    // The runtime's own threads can close a descriptor at any time.
    const filling = setInterval(fill, 5);
    const onClosed = () => (clearInterval(filling), files.splice(0).forEach((file) => file.close()), console.log("closed"));
    const page = () => ({ status: 200, headers: {}, body: "back" });
    const { address } = await serveHttp({ host: "127.0.0.1", port: 0, onClosed }, page);
    fill();
    console.log(String(address.port));`;
  const args = ["-c", 'ulimit -n 128 && exec "$0" eval "$1"', Deno.execPath(), program];
  const child = new Deno.Command("sh", { args, stdout: "piped" }).spawn();
  const output = child.stdout.pipeThrough(new TextDecoderStream()).getReader();
  try {
    const port = Number((await output.read()).value);
    const get = () => raw(port, "GET / HTTP/1.1").catch(() => "");
    await eventually(async () => await get() === "" || undefined, "a failed accept");
    assert.equal((await output.read()).value, "closed\n");
    await eventually(async () => (await get()).endsWith("back") || undefined, "a page");
  } finally {
    child.kill();
    await output.cancel();
    await child.status;
  }
});

Deno.test("a server closes after a garbage collection", async () => {
  const server = await serveHttp({ host: "127.0.0.1", port: 0 }, () => ({ status: 204, headers: {}, body: "" }));
  const { port } = server.address;
  assert.match(await raw(port, "GET / HTTP/1.1"), /^HTTP\/1\.1 /);
  // Measuring collects the garbage.
  ownMemory();
  await server.close();
  await assert.rejects(Deno.connect({ hostname: "127.0.0.1", port }), /refused/i);
});

const fine = () => ({ status: 200, headers: {}, body: "fine" });

/** Sends `text`. `rest` resolves when the server has closed the connection. */
async function stalled(port: number, text: string): Promise<{ rest: Promise<string> }> {
  const connection = await Deno.connect({ hostname: "127.0.0.1", port });
  await connection.write(new TextEncoder().encode(text));
  return { rest: new Response(connection.readable).text().catch(() => "") };
}

Deno.test("a silent connection is closed: before TLS, within a request, and after a response", async () => {
  const limits = { connections: 9, firstRequest: 50, idle: 60_000 };
  await serving({ limits, tls: serverIdentity }, fine, async (port) => {
    assert.equal(await (await stalled(port, "")).rest, "");
  });
  await serving({ limits }, fine, async (port) => {
    for (const text of ["", "GET / HTTP/1.1\r\nA: b"]) assert.equal(await (await stalled(port, text)).rest, "");
  });
  await serving({ limits: { ...limits, firstRequest: 60_000, idle: 200 } }, fine, async (port) => {
    assert.match(await (await stalled(port, "GET / HTTP/1.1\r\nHost: x\r\n\r\n")).rest, /fine$/);
  });
});

Deno.test("at the limit a new connection replaces a silent one, and not one that waits for its page", async () => {
  const [asked, ready] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const page: HttpHandler = ({ path }) => path === "/slow" ? (asked.resolve(), ready.promise.then(fine)) : fine();
  await serving({ limits: { connections: 2, firstRequest: 60_000, idle: 60_000 } }, page, async (port) => {
    const slow = raw(port, "GET /slow HTTP/1.1");
    await asked.promise;
    const { rest } = await stalled(port, "GET /");
    assert.match(await raw(port, "GET / HTTP/1.1"), /fine$/);
    assert.equal(await rest, "");
    ready.resolve();
    assert.match(await slow, /fine$/);
  });
});
