/** HTTP behaviour that all monitoring pages share. */
import assert from "node:assert/strict";
import { jsonPage } from "../../../src/protocol/json/json_page.ts";
import { connect } from "node:tls";
import { authority, serverIdentity, untrustedIdentity } from "../../support/certificates.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";
import { freePorts } from "../../support/ports.ts";

/** Starts a standalone server with monitoring, and returns the base URL of its pages. */
async function start(fixture: Scenario, config: string, ...args: string[]): Promise<string> {
  const [port, monitorPort] = freePorts(2) as [number, number];
  Deno.writeTextFileSync(`${fixture.folder}/server.conf`, `listen: "127.0.0.1:${port}"\n${config}`);
  await fixture.launch(["-c", "server.conf", "-m", `${monitorPort}`, ...args]).ready();
  return `http://127.0.0.1:${monitorPort}`;
}

/** Sends a raw request, so that nothing normalizes its target, and returns the whole response. */
async function raw(base: string, line: string): Promise<string> {
  const { hostname, port } = new URL(base);
  const connection = await Deno.connect({ hostname, port: Number(port) });
  await connection.write(new TextEncoder().encode(`${line} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n`));
  return await new Response(connection.readable).text();
}

async function text(response: Promise<Response>): Promise<string> {
  return await (await response).text();
}

scenario("monitoring pages: headers, callback, methods, paths", async (fixture) => {
  const base = await start(fixture, "");
  const page = await fetch(`${base}/streaming/serverz`);
  const body = await page.text();
  assert.equal(page.headers.get("Access-Control-Allow-Origin"), "*");
  assert.equal(page.headers.get("Content-Length"), String(body.length));
  assert.match(body, /^\{\n {2}"cluster_id": "test-cluster",\n {2}"server_id": "\w{22}",\n[^]*\n\}$/);
  assert.match(body, /"now": "\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{1,9})?(Z|[+-]\d\d:\d\d)"/);

  for (
    const path of ["/streaming/serverz", "/streaming/storez", "/streaming/clientsz", "/streaming/channelsz", "/varz"]
  ) {
    const called = await fetch(`${base}${path}?callback=f`);
    assert.equal(called.headers.get("Content-Type"), "application/javascript", path);
    assert.equal(called.headers.get("Access-Control-Allow-Origin"), null, path);
    assert.match(await called.text(), /^f\(\{[^]*\}\)$/, path);
  }

  for (const method of ["POST", "PUT", "DELETE", "PATCH", "OPTIONS"]) {
    const reply = await fetch(`${base}/streaming/channelsz`, { method });
    assert.equal(reply.status, 200, method);
    assert.equal(JSON.parse(await reply.text()).total, 0, method);
  }
  const head = await raw(base, "HEAD /streaming/serverz");
  assert.match(head, /^HTTP\/1\.1 200 OK\r\n[^]*content-type: application\/json\r\n[^]*\r\n\r\n$/i);
  assert.match(head, /^content-length: [1-9]\d\d\r$/im);

  for (
    const path of ["/streaming/serverz/", "/streaming/Serverz", "/Streaming", "/varz/", "/streaming/", "/streamings"]
  ) {
    const missing = await fetch(base + path);
    assert.equal(missing.status, 404, path);
    assert.equal(missing.headers.get("Content-Type"), "text/plain; charset=utf-8", path);
    assert.equal(await missing.text(), "404 page not found\n", path);
  }
  const index = await fetch(`${base}/streaming`);
  assert.match(index.headers.get("Content-Type")!, /^text\/html/);
  for (const name of ["serverz", "storez", "clientsz", "channelsz"]) {
    assert.match(await text(fetch(`${base}/streaming`)), new RegExp(`href=\\./streaming/${name}`));
  }
  await index.text();
  assert.equal((await fetch(`${base}/streaming/isFTActive`)).status, 204);
});

scenario(
  "monitoring pages: the status page has the links of the NATS server, and gets what it loads",
  async (fixture) => {
    const base = await start(fixture, "");
    const page = await text(fetch(`${base}/`));
    for (const name of ["varz", "connz", "subsz", "routez", "healthz"]) {
      assert.ok(
        page.includes(`<a href="./${name}">`),
        name,
      );
    }
    const loaded = [...page.matchAll(/(?:src|href)="(streaming\/[^"]*|metrics)"/g)].map(([, path]) => path!);
    assert.ok(loaded.length > 7, loaded.join());
    for (const path of loaded) assert.equal((await fetch(`${base}/${path}`)).status, 200, path);
    const { health, channels } = await (await fetch(`${base}/streaming/statusz?list=clients`)).json();
    assert.deepEqual([health, channels], [{ level: "ok", text: "All is well" }, 0]);
  },
);

scenario("monitoring pages: paths that are not clean are redirected with their query", async (fixture) => {
  const base = await start(fixture, "");
  const cases = [
    ["//streaming/serverz", "/streaming/serverz"],
    ["/streaming/./channelsz?subs=1", "/streaming/channelsz?subs=1"],
    ["/x/../varz", "/varz"],
    ["//connz?limit=5&sort=cid", "/connz?limit=5&sort=cid"],
  ] as const;
  for (const [path, location] of cases) {
    const reply = await raw(base, `GET ${path}`);
    assert.match(reply, /^HTTP\/1\.1 301 Moved Permanently\r\n/, path);
    assert.equal(/^location: (.*)\r$/im.exec(reply)?.[1], location, path);
  }
});

scenario("monitoring pages: the base path is for NATS pages only", async (fixture) => {
  const base = await start(fixture, "http_base_path: nats\n");
  assert.equal(JSON.parse(await text(fetch(`${base}/nats/varz`))).http_base_path, "/nats");
  for (const path of ["/varz", "/nats/", "/natsvarz"]) assert.equal((await fetch(base + path)).status, 404, path);
  assert.equal((await fetch(`${base}/streaming/serverz`)).status, 200);
  assert.equal((await fetch(`${base}/nats/streaming/serverz`)).status, 404);
});

scenario("monitoring pages: links stay where a proxy has put the pages", async (fixture) => {
  const base = await start(fixture, "http_base_path: a/nats\n");
  for (const path of ["/", "/streaming", "/a/nats"]) {
    const page = await text(fetch(base + path));
    const links = [...page.matchAll(/(?:href|src)="?([^" >]+)/g)].map(([, link]) => link!)
      .filter((link) => !/^(#|data:)/.test(link));
    assert.ok(links.length > 3, path);
    for (const link of links) {
      const { pathname, search } = new URL(link, `https://host/proxy${path}`);
      assert.ok(pathname.startsWith("/proxy/"), `${link} on ${path}`);
      const reply = await fetch(base + pathname.slice("/proxy".length) + search);
      assert.equal(reply.status, 200, `${link} on ${path}`);
      await reply.body?.cancel();
    }
  }
});

scenario("monitoring pages over HTTPS", async (fixture) => {
  const [port, monitorPort] = freePorts(2) as [number, number];
  Deno.writeTextFileSync(`${fixture.folder}/cert.pem`, serverIdentity.certificate);
  Deno.writeTextFileSync(`${fixture.folder}/key.pem`, serverIdentity.key);
  const config =
    `listen: "127.0.0.1:${port}"\ntls { cert_file: "cert.pem", key_file: "key.pem", min_version: "1.3" }\n`;
  Deno.writeTextFileSync(`${fixture.folder}/server.conf`, config);
  const server = fixture.launch(["-c", "server.conf", "-ms", `${monitorPort}`]);
  await server.ready();
  await server.line(/\[WRN\] "min_version" and "cipher_suites" do not apply to the HTTPS port/);
  const client = Deno.createHttpClient({ caCerts: [authority] });
  fixture.finally(() => client.close());
  const pages = `https://localhost:${monitorPort}`;
  assert.equal(JSON.parse(await text(fetch(`${pages}/streaming/serverz`, { client }))).state, "STANDALONE");
  assert.equal(JSON.parse(await text(fetch(`${pages}/varz`, { client }))).https_port, monitorPort);

  const named = () =>
    new Promise<unknown>((resolve, reject) => {
      const socket = connect({ host: "localhost", port: monitorPort, rejectUnauthorized: false }, () => {
        resolve(socket.getPeerCertificate().subject.CN);
        socket.destroy();
      }).on("error", reject);
    });
  assert.equal(await named(), "server");
  Deno.writeTextFileSync(`${fixture.folder}/cert.pem`, untrustedIdentity.certificate);
  Deno.writeTextFileSync(`${fixture.folder}/key.pem`, untrustedIdentity.key);
  server.signal("SIGHUP");
  await server.line(/Reloaded server configuration/);
  assert.equal(await named(), "stranger");
});

scenario("monitoring pages: HTTPS without a certificate, or two listeners, fail start-up", async (fixture) => {
  const bare = fixture.launch(["-p", "-1", "-a", "127.0.0.1", "-ms", "18443"]);
  assert.equal(await bare.exit(), 1);
  assert.match(bare.tail(), /\[FTL\] Can't start monitoring: TLS cert and key required for HTTPS/);
  const both = fixture.launch(["-p", "-1", "-a", "127.0.0.1", "-m", "18222", "-ms", "18443"]);
  assert.equal(await both.exit(), 1);
  assert.match(both.tail(), /can't specify both HTTP \(18222\) and HTTPs \(18443\) ports/);
});

scenario(
  "monitoring pages beside an external NATS server: its own are those of an unused server",
  async (fixture) => {
    const { url } = await fixture.server(["-cid", "carrier"]);
    const [monitorPort] = freePorts(1);
    await fixture.launch(["-nats_server", url, "-a", "127.0.0.1", "-m", `${monitorPort}`]).ready();
    const base = `http://127.0.0.1:${monitorPort}`;
    assert.equal(JSON.parse(await text(fetch(`${base}/streaming/serverz`))).state, "STANDALONE");
    const health = await fetch(`${base}/healthz`);
    assert.equal(health.status, 503);
    assert.equal(
      await health.text(),
      '{"status":"error","error":"failed to be ready for connections after 1ms: server"}',
    );
    assert.equal(await text(fetch(`${base}/streaming/healthz`)), '{"status":"ok"}');
    assert.equal(JSON.parse(await text(fetch(`${base}/connz`))).num_connections, 0);
    assert.equal(JSON.parse(await text(fetch(`${base}/varz`))).connections, 0);
  },
);

scenario("NATS pages: /connz, which is serialized in pieces, has the layout of the other pages", async (fixture) => {
  const base = await start(fixture, "http_base_path: nats\n");
  const body = await text(fetch(`${base}/nats/connz?subs=1`));
  assert.ok(JSON.parse(body).connections.length > 1);
  assert.equal(body, jsonPage(JSON.parse(body), null).body);
  assert.match(await text(fetch(`${base}/nats/connz?callback=f`)), /^f\(\{\n.*\n\}\)$/s);
  assert.equal((await fetch(`${base}/nats/connz?sort=x`)).status, 400);
});

scenario("NATS pages: parameters of the wrong form are refused by name", async (fixture) => {
  const base = await start(fixture, "");
  const cases = [
    [
      "/healthz?js-enabled=x",
      `Error decoding boolean for 'js-enabled': strconv.ParseBool: parsing "x": invalid syntax`,
    ],
    ["/gatewayz?accs=x", `Error decoding boolean for 'accs': strconv.ParseBool: parsing "x": invalid syntax`],
    ["/leafz?subs=x", `Error decoding boolean for 'subs': strconv.ParseBool: parsing "x": invalid syntax`],
    ["/routez?subs=x", `Error decoding boolean for 'subs': strconv.ParseBool: parsing "x": invalid syntax`],
    ["/jsz?accounts=x", `Error decoding boolean for 'accounts': strconv.ParseBool: parsing "x": invalid syntax`],
    ["/jsz?limit=x", `Error decoding int for 'limit': strconv.Atoi: parsing "x": invalid syntax`],
    ["/accstatz?unused=x", `Error decoding boolean for 'unused': strconv.ParseBool: parsing "x": invalid syntax`],
  ] as const;
  for (const [path, message] of cases) {
    const reply = await fetch(base + path);
    assert.equal(reply.status, 400, path);
    assert.equal(await reply.text(), message, path);
  }
  for (const path of ["/healthz?js-enabled=1", "/leafz?subs=1", "/jsz?limit=5", "/stacksz"]) {
    const reply = await fetch(base + path);
    assert.equal(reply.status, 200, path);
    assert.equal(reply.headers.get("Content-Type"), "application/json", path);
    await reply.body?.cancel();
  }
});
