import assert from "node:assert/strict";
import { parseCommandLine } from "../with_files.ts";

/** Returns the error for the accounts in a file; empty if they are valid. */
function faultOf(accounts: string): string {
  const io = { read: () => `accounts { ${accounts} }\n`, env: () => undefined };
  const result = parseCommandLine(["-c", "x.conf"], io) as { kind: string; stderr?: string };
  return result.kind === "run" ? "" : result.stderr!.replace(/^x\.conf:\d+:\d+: /, "").trim();
}

const imported = (what: string) => `B { imports: [{ ${what} }] }`;

Deno.test("invalid imports are refused with nats-server's texts", () => {
  const service = (subject: string, more = "") => imported(`service: { account: A, subject: "${subject}" }${more}`);
  const stream = (subject: string, more = "") => imported(`stream: { account: A, subject: "${subject}" }${more}`);
  const cases: [string, string][] = [
    [`A { exports: [{ stream: x, accounts: [C] }] }, C {}, ${stream("x")}`, "stream import not authorized"],
    [`A { exports: [{ service: x }] }, ${stream("x")}`, "stream import not authorized"],
    [`A { exports: [{ service: "x.*" }] }, ${service("x.>")}`, "service import not authorized"],
    [`A { exports: [{ service: "x.*" }] }, ${service("x.*", ", to: y")}`, "not using all of the token wildcard(s)"],
    [
      `A { exports: [{ service: "x.*" }] }, ${service("x.*", ', to: "y.$2"')}`,
      "wildcard index out of range in $2: [2]",
    ],
    [`A { exports: [{ stream: "x.>" }] }, ${stream("x.>", ', prefix: "p.*"')}`, "can not contain wildcard tokens"],
    [
      `A { exports: [{ stream: "x.>" }] }, ${stream("x.>", ", prefix: p, to: q")}`,
      "can not have a 'prefix' and a 'to'",
    ],
    [`A { exports: [{ stream: "x.>" }] }, ${stream("x.>", ", to: p")}`, 'subject "x.>" to "p": invalid subject'],
    [`A { exports: [{ stream: "x.*", account_token_position: 2 }] }, ${stream("x.C")}`, "stream import not authorized"],
    [`A { exports: [{ stream: "x.*", account_token_position: 2 }] }, ${stream("x.*")}`, "stream import not authorized"],
    ["A { exports: [{ stream: x, response_type: stream }] }", "Detected response directive on non-service"],
    ["A { exports: [{ latency: y, stream: x }] }", "Detected latency directive on non-service"],
    [`A { exports: [{ service: x, latency: "y.*" }] }`, "invalid publish subject"],
    [`A { exports: [{ service: "x.*", account_token_position: 1 }] }`, 'account_token_position 1 is no "*" there'],
    [
      "A { exports: [{ service: x }], imports: [{ service: { account: B, subject: x } }] }, " +
      "B { exports: [{ service: x }], imports: [{ service: { account: A, subject: x } }] }",
      "import forms a cycle",
    ],
    [
      "A { exports: [{ stream: x }], imports: [{ stream: { account: B, subject: x } }] }, " +
      "B { exports: [{ stream: x }], imports: [{ stream: { account: A, subject: x } }] }",
      "import forms a cycle",
    ],
    [
      "A { exports: [{ service: x }, { service: y }] }, B { imports: [" +
      "{ service: { account: A, subject: x }, to: z }, { service: { account: A, subject: y }, to: z }] }",
      'duplicate service import subject "z", previously used in import for account "A", subject "x"',
    ],
    [`A { exports: [{ service: x, latency: { subject: y, sampling: 200 } }] }`, "bad sampling percentage"],
    [`A { exports: [{ service: x, threshold: soon }] }`, 'a parseable time duration, got "soon"'],
  ];
  for (const [accounts, why] of cases) {
    const fault = faultOf(accounts);
    assert.ok(fault.includes(why), `${accounts}\n${fault}`);
  }
});

Deno.test("imports that nats-server accepts are accepted", () => {
  for (
    const accounts of [
      `A { exports: [{ service: x }] }, ${imported('service: { account: A, subject: x }, to: "y.*"')}`,
      `A { exports: [{ stream: "x.*", account_token_position: 2 }] }, ${
        imported('stream: { account: A, subject: "x.B" }')
      }`,
      `A { exports: [{ stream: "x.*", accounts: [] }] }, ${imported('stream: { account: A, subject: "x.*" }')}`,
      "A { exports: [{ service: x }], imports: [{ service: { account: A, subject: x }, to: y }] }",
      "A { exports: [{ stream: x }], imports: [{ stream: { account: B, subject: y } }] }, " +
      "B { exports: [{ stream: y }], imports: [{ stream: { account: A, subject: x } }] }",
    ]
  ) assert.equal(faultOf(accounts), "", accounts);
});
