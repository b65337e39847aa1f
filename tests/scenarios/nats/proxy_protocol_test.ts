/** Clients behind a load balancer that sends a header of the PROXY protocol. */
import assert from "node:assert/strict";
import type { NatsServer } from "../../../src/nats/embedded/mod.ts";
import type { Connection } from "../../../src/ports/network.ts";
import { systemNetwork } from "../../../src/system/mod.ts";
import { authority, certificatePath, clientIdentity } from "../../support/certificates.ts";
import { withConfigured } from "../../support/nats/configured_nats.ts";
import { TEST_TIMEOUT } from "../../support/deadline.ts";

const network = systemNetwork();
const encode = (text: string) => new TextEncoder().encode(text);
const VERSION_1 = encode("PROXY TCP4 192.0.2.1 192.0.2.2 5555 4222\r\n");
/** With optional data that exceeds the first read. */
const VERSION_2 = Uint8Array.of(
  ...encode("\r\n\r\n\0\r\nQUIT\n"),
  ...[0x21, 0x11, 4, 12, 192, 0, 2, 1, 192, 0, 2, 2, 0x15, 0xb3, 0x10, 0x7e, ...Array(1_024).fill(0)],
);
const LOGIN = encode('CONNECT {"verbose":false,"protocol":1}\r\nPING\r\n');

/** Returns less than a line if the server closes the connection. */
async function nextLine(connection: Connection): Promise<string> {
  const byte = new Uint8Array(1);
  let line = "";
  while (!line.endsWith("\r\n") && await connection.read(byte).catch(() => 0) > 0) line += String.fromCharCode(...byte);
  return line;
}

const nextInfo = async (connection: Connection) => JSON.parse((await nextLine(connection)).slice("INFO ".length));
const dial = (server: NatsServer) => network.dial(server.address, { timeout: TEST_TIMEOUT });

/** Expects the replies to {@link LOGIN}, and closes the connection. Returns the address that the server has told. */
async function addressAfterLogin(connection: Connection): Promise<string> {
  assert.equal(await nextLine(connection), "PONG\r\n");
  const { client_ip: host } = await nextInfo(connection);
  await connection.close();
  return host;
}

Deno.test("the header may come before or after INFO, in pieces, or not at all", async () => {
  await withConfigured("proxy_protocol: true", async (server) => {
    for (const header of [VERSION_1, VERSION_2]) {
      const early = await dial(server);
      await early.write(Uint8Array.of(...header, ...LOGIN));
      assert.equal((await nextInfo(early)).client_ip, undefined);
      assert.equal(await addressAfterLogin(early), "192.0.2.1");
      const late = await dial(server);
      await nextInfo(late);
      for (const piece of [header.subarray(0, 3), header.subarray(3, 20), header.subarray(20), LOGIN]) {
        await late.write(piece);
      }
      assert.equal(await addressAfterLogin(late), "192.0.2.1");
    }
    const direct = await dial(server);
    await nextInfo(direct);
    await direct.write(LOGIN);
    assert.equal(await addressAfterLogin(direct), "127.0.0.1");
  });
});

Deno.test("an invalid header, a second one, and one without the setting close the connection", async () => {
  const cases = [
    ["proxy_protocol: true", encode("PROXY TCP4 nonsense\r\n")],
    ["proxy_protocol: true", Uint8Array.of(...VERSION_1, ...VERSION_1)],
    ["port: -1", VERSION_1],
  ] as const;
  for (const [config, start] of cases) {
    await withConfigured(config, async (server) => {
      const connection = await dial(server);
      await nextInfo(connection);
      await connection.write(Uint8Array.of(...start, ...LOGIN));
      for (let line; (line = await nextLine(connection)) !== "";) assert.match(line, /^-ERR/);
      await connection.close();
    });
  }
});

const TLS_MODES = [
  ["", "", false],
  ["", "allow_non_tls: true", false],
  [`verify: true, ca_file: "${certificatePath("authority.pem")}"`, "", false],
  ["handshake_first: true", "", true],
  ['handshake_first: "1m"', "", true],
  ['handshake_first: "10ms"', "", false],
] as const;

Deno.test("the header precedes TLS in each of its modes", async () => {
  const files = `cert_file: "${certificatePath("server.pem")}", key_file: "${certificatePath("server.key")}"`;
  for (const [setting, other, isFirst] of TLS_MODES) {
    await withConfigured(
      `proxy_protocol: true\ntls { ${files}, timeout: 60, ${setting} }\n${other}`,
      async (server) => {
        const plain = await dial(server);
        await plain.write(VERSION_2);
        if (!isFirst) await nextInfo(plain);
        const options = { ...clientIdentity, authorities: authority, serverName: "localhost", timeout: TEST_TIMEOUT };
        const secured = await network.secureClient(plain, options);
        if (isFirst) await nextInfo(secured);
        await secured.write(LOGIN);
        assert.equal(await addressAfterLogin(secured), "192.0.2.1", setting + other);
      },
    );
  }
});
