import assert from "node:assert/strict";
import { certificatePath } from "../../../../tests/support/certificates.ts";
import { parseCommandLine } from "../../../config/with_files.ts";
import { loginWarnings } from "./login_warnings.ts";
import { loginsOf } from "./port_logins.ts";

function natsOf(text: string, ...flags: string[]) {
  const read = (path: string) => path === "x.conf" ? text : path === "empty" ? "" : Deno.readTextFileSync(path);
  const parsed = parseCommandLine(["-js", "-c", "x.conf", ...flags], { read, env: () => undefined });
  assert.ok(parsed.kind === "run", parsed.kind === "exit" ? parsed.stderr : "");
  return parsed.options.nats;
}

const MAP = `tls { cert_file: "${certificatePath("server.pem")}", key_file: "${certificatePath("server.key")}"
  ca_file: "${certificatePath("authority.pem")}", verify_and_map: true }`;
const LOCAL = "host: 127.0.0.1\n";
const PUMP = "authorization { users: [{ user: pump }] }\n";

const CASES: readonly (readonly [text: string, ...warnings: RegExp[]])[] = [
  ["mqtt { port: 1883 }"],
  ["mqtt { port: 1883, authorization { token: t } }", /^The MQTT port needs a login, but the client port /],
  [`${LOCAL}mqtt { listen: "localhost:1883" }`],
  [`${LOCAL}mqtt { port: 1883 }`, /^No credentials are needed for the MQTT port, which listens on 0.0.0.0 /],
  ["host: 10.0.0.1\nleafnodes { port: 7422 }", /for the leaf node port/],
  [`${LOCAL}cluster { port: 6222 }`, /for the cluster port/],
  [`${LOCAL}mqtt { port: 1883, authorization { token: t } }`],
  [`${LOCAL}mqtt { port: 1883, password_file: empty }`],
  [`${LOCAL}mqtt { port: 1883, password_file: empty, allow_anonymous: true }`, /for the MQTT port/],
  [`${LOCAL}mqtt { port: 1883, ${MAP} }`],
  [`${LOCAL}mqtt { port: 1883, tls_listen: 8883, ${MAP} }`, /for the MQTT port, /],
  [`${LOCAL}websocket { port: 8080, no_tls: true }`, /for the WebSocket port/],
  [`${LOCAL}${PUMP}no_auth_user: pump\nmqtt { port: 1883 }`, /for the MQTT port/],
  [`${PUMP}mqtt { port: 1883 }`, /logs in as "pump" at the client port, the MQTT port: /],
  ["authorization { user: pump }", /logs in as "pump" at the client port: /],
  [`${PUMP}mqtt { port: 1883, ${MAP} }`],
  [`${PUMP}no_auth_user: pump`],
  [`${MAP.replace("_and_map", "")}\nmqtt { port: 1883 }`, /^The client port needs .*, but the MQTT port can /],
  ["authorization { token: t }\ncluster { port: 6222 }", /, but the cluster port can /],
  ['authorization { token: t }\ncluster { listen: "127.0.0.1:6222" }'],
  ["authorization { token: t }\nmqtt { port: 1883, allow_anonymous: true }"],
  ["mqtt { port: 1883, acl_file: empty }", /^"acl_file" restricts MQTT clients only.* the client port/],
];

Deno.test("a start warns of users and ports that need no secret, and of no others", () => {
  for (const [text, ...expected] of CASES) {
    const warnings = loginWarnings(natsOf(text));
    assert.equal(warnings.length, expected.length, `${text}: ${warnings}`);
    expected.forEach((pattern, i) => assert.match(warnings[i]!, pattern));
  }
  assert.equal(loginWarnings(natsOf("port: 4222", "-a", "127.0.0.1", "-mqtt", "1883")).length, 1);
});

Deno.test("the WebSocket port's guest replaces the top-level one for MQTT too", () => {
  const nats = natsOf(`authorization { users: [{ user: admin, password: p }, { user: guest, password: p }] }
    no_auth_user: admin, mqtt { port: 1883 }, websocket { port: 8080, no_tls: true, no_auth_user: guest }`);
  assert.deepEqual([loginsOf(nats, "MQTT").noAuthUser, loginsOf(nats, "MQTT_WS").noAuthUser], ["admin", "guest"]);
});
