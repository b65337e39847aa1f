import assert from "node:assert/strict";
import { authority, serverIdentity, usurpedIdentity } from "../../../tests/support/certificates.ts";
import { TEST_TIMEOUT } from "../../../tests/support/deadline.ts";
import { httpsProxyFor } from "./https_proxy.ts";
import { systemNetwork } from "./network.ts";

const network = systemNetwork();
const get = (url: string, authorities = authority) => network.download!(url, TEST_TIMEOUT, { authorities });

function serve(handler: Deno.ServeHandler, identity?: typeof serverIdentity) {
  const tls = identity && { cert: identity.certificate, key: identity.key };
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {}, ...tls }, handler);
  return Object.assign(server, { url: `${tls ? "https" : "http"}://localhost:${server.addr.port}` });
}

Deno.test("a download follows redirects, sends its login, and reads a chunked body", async () => {
  await using web = serve(({ url, headers }) => {
    if (!url.endsWith("/b?c")) return new Response(null, { status: 302, headers: { location: "/b?c" } });
    const chunks = [headers.get("authorization")!, "x".repeat(200_000)];
    return new Response(ReadableStream.from(chunks).pipeThrough(new TextEncoderStream()));
  }, serverIdentity);
  const { status, text } = await get(web.url.replace("//", "//ann:a%40b@"));
  assert.deepEqual([status, text], [200, `Basic ${btoa("ann:a@b")}${"x".repeat(200_000)}`]);
});

Deno.test("a download refuses a certificate that no CA has signed, also after a redirect", async () => {
  await using web = serve(() => new Response("forged"), usurpedIdentity);
  await using plain = serve(() => Response.redirect(web.url));
  for (const { url } of [web, plain]) await assert.rejects(get(url, serverIdentity.certificate), /TLS handshake error/);
});

Deno.test("a download limits redirects, their schemes and the body", async () => {
  await using web = serve(({ url }) => {
    if (url.endsWith("large")) return new Response(new Uint8Array(9_000_000));
    return Response.redirect(url.endsWith("file") ? import.meta.url : url);
  }, serverIdentity);
  await assert.rejects(get(`${web.url}/loop`), /more than 20 times/);
  await assert.rejects(get(`${web.url}/file`), /file: is neither/);
  await assert.rejects(get(`${web.url}/large`), /exceeds/);
});

Deno.test("a damaged response fails only its download", async () => {
  const listener = await network.listen({ host: "127.0.0.1", port: 0 });
  const ok = "HTTP/1.1 200 OK\r\n";
  for (
    const text of ["", "junk", `${ok}Content-Length: 9\r\n\r\ncut`, `${ok}Transfer-Encoding: chunked\r\n\r\nzz\r\n`]
  ) {
    const failed = assert.rejects(get(`https://localhost:${listener.address.port}`), { name: "NetworkFailed" });
    const peer = await network.secureServer((await listener.accept())!, { ...serverIdentity, timeout: TEST_TIMEOUT });
    await peer.read(new Uint8Array(4_096));
    if (text !== "") await peer.write(new TextEncoder().encode(text));
    await peer.close();
    await failed;
  }
  listener.close();
});

Deno.test("the environment selects the proxy", () => {
  const variables: Record<string, string> = { https_proxy: "proxy:3128", NO_PROXY: ".lan, 10.0.0.0/8,::1,1.1.1.1/99" };
  const proxyOf = (host: string) => httpsProxyFor(host, (name) => variables[name])?.href;
  for (const host of ["lan", "a.lan", "10.1.2.3", "::1"]) assert.equal(proxyOf(host), undefined, host);
  for (const host of ["plan", "11.1.2.3", "::2"]) assert.equal(proxyOf(host), "http://proxy:3128/", host);
  variables.HTTPS_PROXY = "socks5://proxy";
  assert.throws(() => proxyOf("hub"), /add hub to NO_PROXY/);
});
