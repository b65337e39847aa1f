/**
 * A NATS server's exact responses on its client port to valid and invalid input. Each probe uses a fresh connection.
 * The same table runs against this server and nats-server.
 */
import { quietConnect, utf8 } from "../../support/nats/raw_nats_client.ts";

export interface Probe {
  readonly name: string;
  /** Sent after INFO; quiet CONNECT first unless {@link connect} says otherwise. */
  readonly send: string;
  /** Everything that comes back, without the PONG to a last PING when the connection stays open. */
  readonly expect: string;
  /** Whether the server closes the connection. */
  readonly closes?: boolean;
  /** Additional CONNECT fields; `null` to send no CONNECT. */
  readonly connect?: object | null;
}

const unknown = "-ERR 'Unknown Protocol Operation'\r\n";
const tooLong = "-ERR 'maximum control line exceeded'\r\n";
const tooLarge = "-ERR 'Maximum Payload Violation'\r\n";
const strict = { pedantic: true };
const headers = { headers: true };
const asking = { headers: true, no_responders: true };
const status = (inbox: string, sid: string) => `HMSG ${inbox} ${sid} 16 16\r\nNATS/1.0 503\r\n\r\n\r\n`;

const connecting: Probe[] = [
  { name: "PING without CONNECT", connect: null, send: "", expect: "" },
  {
    name: "SUB and PUB without CONNECT",
    connect: null,
    send: "SUB foo 1\r\nPUB foo 2\r\nhi\r\n",
    expect: "+OK\r\n+OK\r\nMSG foo 1 2\r\nhi\r\n",
  },
  { name: "CONNECT {}", connect: null, send: "CONNECT {}\r\n", expect: "+OK\r\n" },
  { name: "CONNECT without a blank", connect: null, send: 'CONNECT{"verbose":false}\r\n', expect: "" },
  { name: "connect in lower case", connect: null, send: 'connect {"verbose":false}\r\n', expect: "" },
  { name: "CONNECT with bad JSON", connect: null, send: "CONNECT {foo\r\n", expect: "", closes: true },
  { name: "CONNECT with an array", connect: null, send: "CONNECT []\r\n", expect: "", closes: true },
  { name: "CONNECT with nothing", connect: null, send: "CONNECT \r\n", expect: "", closes: true },
  { name: "CONNECT and a line end", connect: null, send: "CONNECT\r\n", expect: "", closes: true },
  { name: "CONNECT null", connect: null, send: "CONNECT null\r\n", expect: "+OK\r\n" },
  {
    name: "CONNECT with a text for a boolean",
    connect: null,
    send: 'CONNECT {"verbose":"no"}\r\n',
    expect: "",
    closes: true,
  },
  {
    name: "CONNECT with unknown keys and other cases",
    connect: null,
    send: 'CONNECT {"Verbose":false,"PEDANTIC":false,"x":[1]}\r\n',
    expect: "",
  },
  {
    name: "CONNECT twice",
    send: 'CONNECT {"verbose":true}\r\nSUB a 1\r\n',
    expect: "+OK\r\n+OK\r\n",
  },
  {
    name: "CONNECT protocol 2",
    connect: null,
    send: quietConnect({ protocol: 2 }),
    expect: "-ERR 'invalid client protocol'\r\n",
    closes: true,
  },
  {
    name: "CONNECT protocol -1",
    connect: null,
    send: quietConnect({ protocol: -1 }),
    expect: "-ERR 'invalid client protocol'\r\n",
    closes: true,
  },
  { name: "CONNECT protocol 1.5", connect: null, send: quietConnect({ protocol: 1.5 }), expect: "", closes: true },
  {
    name: "CONNECT with an account",
    connect: null,
    send: quietConnect({ account: "a" }),
    expect: "-ERR 'Authorization Violation'\r\n",
    closes: true,
  },
  {
    name: "CONNECT with a new account",
    connect: null,
    send: quietConnect({ new_account: true }),
    expect: "-ERR 'Authorization Violation'\r\n",
    closes: true,
  },
  {
    name: "CONNECT no_responders without headers",
    connect: null,
    send: quietConnect({ no_responders: true }),
    expect: "-ERR 'no responders requires headers support'\r\n",
    closes: true,
  },
  { name: "CONNECT with a user nobody asked for", connect: { user: "a", pass: "b" }, send: "", expect: "" },
  { name: "CONNECT tls_required", connect: { tls_required: true }, send: "", expect: "" },
  {
    name: "verbose is the default",
    connect: null,
    send: "CONNECT {}\r\nSUB foo 1\r\nPUB foo 2\r\nhi\r\nUNSUB 1\r\n",
    expect: "+OK\r\n+OK\r\n+OK\r\nMSG foo 1 2\r\nhi\r\n+OK\r\n",
  },
];

const parsing: Probe[] = [
  ...["\r\n", "garbage\r\n", "GET / HTTP/1.1\r\n\r\n", " PING\r\n", "PUBa 1\r\nx\r\n"].map((send) => ({
    name: `line ${JSON.stringify(send)}`,
    send,
    expect: unknown,
    closes: true,
  })),
  ...["MSG a 1 1\r\nx\r\n", "MSG a 1 0\r\n\r\n", "RS+ $G a\r\n", "A+ a\r\n", "LS+ a\r\n"].map((send) => ({
    name: `another kind's ${JSON.stringify(send)}`,
    send,
    expect: unknown,
    closes: true,
  })),
  { name: "PING with junk", send: "PINGxyz\r\n", expect: "PONG\r\n" },
  { name: "PING with LF", send: "PING\n", expect: "PONG\r\n" },
  { name: "PING with 10 kB of junk", send: `PING${"x".repeat(10_000)}\r\n`, expect: "PONG\r\n" },
  { name: "PONG unasked", send: "PONG\r\n", expect: "" },
  { name: "+OK from a client", send: "+OK\r\n", expect: "" },
  { name: "-ERR from a client", send: "-ERR 'x'\r\n", expect: "", closes: true },
  { name: "INFO from a client", send: "INFO {}\r\n", expect: "" },
  { name: "INFO with bad JSON", send: "INFO {x\r\n", expect: "", closes: true },
  { name: "PUB line with LF", send: "SUB a 1\r\nPUB a 2\nhi\r\n", expect: "MSG a 1 2\r\nhi\r\n" },
  { name: "PUB payload with LF", send: "PUB a 2\r\nhi\n", expect: unknown, closes: true },
  { name: "PUB with tabs", send: "SUB\ta\t1\r\nPUB\ta\t2\r\nhi\r\n", expect: "MSG a 1 2\r\nhi\r\n" },
  { name: "PUB with blanks", send: "SUB   a  1  \r\nPUB   a  2  \r\nhi\r\n", expect: "MSG a 1 2\r\nhi\r\n" },
  { name: "PUB in mixed case", send: "sUb a 1\r\npUb a 2\r\nhi\r\n", expect: "MSG a 1 2\r\nhi\r\n" },
  ...["PUB \r\n", "PUB a\r\n", "PUB a b c 2\r\nhi\r\n", "SUB a\r\n", "SUB a b c d\r\n", "UNSUB \r\n", "UNSUB 1 2 3\r\n"]
    .map((send) => ({ name: `count of ${JSON.stringify(send)}`, send, expect: "", closes: true })),
  ...["-1", "+2", "0x2", "abc", "1234567890"].map((size) => ({
    name: `size ${size}`,
    send: `PUB a ${size}\r\nhi\r\n`,
    expect: "",
    closes: true,
  })),
  {
    name: "size with zeros in front",
    send: "SUB foo 1\r\nPUB foo 0000002\r\nhi\r\n",
    expect: "MSG foo 1 0000002\r\nhi\r\n",
  },
  { name: "size 0", send: "SUB foo 1\r\nPUB foo 0\r\n\r\n", expect: "MSG foo 1 0\r\n\r\n" },
  { name: "payload shorter than announced", send: "PUB foo 4\r\nhi\r\nPING\r\n", expect: unknown, closes: true },
  { name: "payload longer than announced", send: "PUB foo 2\r\nhiya\r\n", expect: unknown, closes: true },
  { name: "payload above the limit", send: "PUB foo 1048577\r\n", expect: tooLarge, closes: true },
  { name: "payload far above the limit", send: "PUB foo 999999999\r\n", expect: tooLarge, closes: true },
  {
    name: "payload at the limit",
    send: `SUB foo 1\r\nPUB foo 1048576\r\n${"x".repeat(1_048_576)}\r\n`,
    expect: `MSG foo 1 1048576\r\n${"x".repeat(1_048_576)}\r\n`,
  },
  { name: "arguments of 4096 bytes", send: `SUB ${"a".repeat(4_094)} 1\r\n`, expect: "" },
  { name: "arguments of 4097 bytes", send: `SUB ${"a".repeat(4_095)} 1\r\n`, expect: tooLong, closes: true },
  { name: "5000 bytes without a line end", send: `SUB ${"a".repeat(5_000)}`, expect: tooLong, closes: true },
  {
    name: "CONNECT of 5000 bytes",
    connect: null,
    send: quietConnect({ name: "a".repeat(5_000) }),
    expect: tooLong,
    closes: true,
  },
  { name: "NUL in a subject", send: "SUB a\0b 1\r\nPUB a\0b 1\r\nx\r\n", expect: "MSG a\0b 1 1\r\nx\r\n" },
  {
    name: "UTF-8 in a subject",
    send: utf8("SUB é.ü 1\r\nPUB é.ü 1\r\nx\r\n"),
    expect: utf8("MSG é.ü 1 1\r\nx\r\n"),
  },
];

const subjects: Probe[] = [
  {
    name: "PUB to a pattern",
    send: "SUB foo.* 1\r\nSUB foo.bar 2\r\nPUB foo.* 2\r\nhi\r\n",
    expect: "MSG foo.* 1 2\r\nhi\r\n",
  },
  {
    name: "PUB to a pattern, strictly",
    connect: strict,
    send: "SUB foo.* 1\r\nPUB foo.* 2\r\nhi\r\n",
    expect: "-ERR 'Invalid Publish Subject'\r\nMSG foo.* 1 2\r\nhi\r\n",
  },
  ...["a..b", ".a", "a."].map((subject) => ({
    name: `PUB ${subject}`,
    send: `SUB > 1\r\nPUB ${subject} 1\r\nx\r\n`,
    expect: "",
  })),
  {
    name: "PUB a..b, strictly",
    connect: strict,
    send: "SUB > 1\r\nPUB a..b 1\r\nx\r\n",
    expect: "-ERR 'Invalid Publish Subject'\r\n",
  },
  { name: "reply a..b", send: "SUB a 1\r\nPUB a b..c 2\r\nhi\r\n", expect: "MSG a 1 b..c 2\r\nhi\r\n" },
  { name: "reply b.*", send: "SUB a 1\r\nPUB a b.* 2\r\nhi\r\n", expect: "MSG a 1 b.* 2\r\nhi\r\n" },
  ...["_R_.x", "$JS.ACK.x", "_GR_.x"].map((reply) => ({
    name: `reply ${reply}`,
    send: `SUB a 1\r\nPUB a ${reply} 1\r\nx\r\n`,
    expect: `-ERR 'Permissions Violation for Publish with Reply of "${reply}"'\r\n`,
  })),
  {
    name: "PUB _GR_.x",
    send: "PUB _GR_.x 1\r\nx\r\n",
    expect: `-ERR 'Permissions Violation for Publish to "_GR_.x"'\r\n`,
  },
  { name: "PUB $GNR", send: "PUB $GNR.x 1\r\nx\r\n", expect: "" },
  { name: "PUB $SYS", send: "SUB $SYS.x 1\r\nPUB $SYS.x 2\r\nhi\r\n", expect: "MSG $SYS.x 1 2\r\nhi\r\n" },
  ...["a..b", ".a", "a.", "a.>.b"].map((subject) => ({
    name: `SUB ${subject}`,
    send: `SUB ${subject} 1\r\nSUB ok 2\r\nPUB ok 1\r\nx\r\n`,
    expect: "-ERR 'Invalid Subject'\r\nMSG ok 2 1\r\nx\r\n",
  })),
  ...["a.>b", "a*.b", "**"].map((subject) => ({
    name: `SUB ${subject} is literal`,
    send: `SUB ${subject} 1\r\nPUB ${subject} 1\r\nx\r\nPUB a.bb 1\r\nx\r\n`,
    expect: `MSG ${subject} 1 1\r\nx\r\n`,
  })),
  {
    name: "SUB invalid, verbose",
    connect: { verbose: true },
    send: "SUB a..b 1\r\n",
    expect: "+OK\r\n-ERR 'Invalid Subject'\r\n",
  },
  {
    name: "SUB with queue _sys_",
    send: "SUB foo _sys_ 1\r\n",
    expect: `-ERR 'Permissions Violation for Subscription to "foo" using queue "_sys_"'\r\n`,
  },
];

const subscriptions: Probe[] = [
  { name: "the same sid again", send: "SUB a 1\r\nSUB a 1\r\nPUB a 1\r\nx\r\n", expect: "MSG a 1 1\r\nx\r\n" },
  {
    name: "the same sid again, another subject",
    send: "SUB a 1\r\nSUB b 1\r\nPUB b 1\r\nx\r\nPUB a 1\r\nx\r\n",
    expect: "MSG a 1 1\r\nx\r\n",
  },
  { name: "sid of letters", send: "SUB a abc-XYZ\r\nPUB a 1\r\nx\r\n", expect: "MSG a abc-XYZ 1\r\nx\r\n" },
  { name: "UNSUB unknown", send: "UNSUB 99\r\n", expect: "" },
  { name: "UNSUB unknown, verbose", connect: { verbose: true }, send: "UNSUB 99\r\n", expect: "+OK\r\n+OK\r\n" },
  {
    name: "UNSUB with a maximum that is no number",
    send: "SUB a 1\r\nUNSUB 1 x\r\nPUB a 1\r\nx\r\n",
    expect: "",
  },
  {
    name: "UNSUB 2 before 4 messages",
    send: "SUB a 1\r\nUNSUB 1 2\r\n" + "PUB a 1\r\nx\r\n".repeat(4),
    expect: "MSG a 1 1\r\nx\r\n".repeat(2),
  },
  {
    name: "UNSUB 2 after 3 messages",
    send: "SUB a 1\r\n" + "PUB a 1\r\nx\r\n".repeat(3) + "UNSUB 1 2\r\n" + "PUB a 1\r\nx\r\n",
    expect: "MSG a 1 1\r\nx\r\n".repeat(3),
  },
  { name: "UNSUB 0", send: "SUB a 1\r\nUNSUB 1 0\r\nPUB a 1\r\nx\r\n", expect: "" },
  {
    name: "UNSUB overrides an earlier maximum",
    send: "SUB a 1\r\nUNSUB 1 5\r\nPUB a 1\r\nx\r\nUNSUB 1\r\nPUB a 1\r\nx\r\n",
    expect: "MSG a 1 1\r\nx\r\n",
  },
  { name: "echo false", connect: { echo: false }, send: "SUB a 1\r\nPUB a 1\r\nx\r\n", expect: "" },
  { name: "echo not mentioned", send: "SUB a 1\r\nPUB a 1\r\nx\r\n", expect: "MSG a 1 1\r\nx\r\n" },
];

const withHeaders: Probe[] = [
  {
    name: "HPUB",
    connect: headers,
    send: "SUB a 1\r\nHPUB a 18 20\r\nNATS/1.0\r\nA: b\r\n\r\nhi\r\n",
    expect: "HMSG a 1 18 20\r\nNATS/1.0\r\nA: b\r\n\r\nhi\r\n",
  },
  {
    name: "HPUB with a reply, on a pattern, in odd spacing",
    connect: headers,
    send: "SUB *.* 1\r\nHPUB  a.b  r 018\t20 \r\nNATS/1.0\r\nA: b\r\n\r\nhi\r\n",
    expect: "HMSG a.b 1 r 018 20\r\nNATS/1.0\r\nA: b\r\n\r\nhi\r\n",
  },
  {
    name: "HPUB without a payload",
    connect: headers,
    send: "SUB a 1\r\nHPUB a 18 18\r\nNATS/1.0\r\nA: b\r\n\r\n\r\n",
    expect: "HMSG a 1 18 18\r\nNATS/1.0\r\nA: b\r\n\r\n\r\n",
  },
  {
    name: "HPUB header size 0",
    connect: headers,
    send: "SUB a 1\r\nHPUB a 0 2\r\nhi\r\n",
    expect: "MSG a 1 2\r\nhi\r\n",
  },
  {
    name: "HPUB with garbage for a header",
    connect: headers,
    send: "SUB a 1\r\nHPUB a 5 7\r\nxxxxxhi\r\n",
    expect: "HMSG a 1 5 7\r\nxxxxxhi\r\n",
  },
  { name: "HPUB header larger than all", connect: headers, send: "HPUB a 3 2\r\nhi\r\n", expect: "", closes: true },
  { name: "HPUB with one size", connect: headers, send: "HPUB a 2\r\nhi\r\n", expect: "", closes: true },
  { name: "HPUB with 5 arguments", connect: headers, send: "HPUB a b c 1 2\r\nhi\r\n", expect: "", closes: true },
  { name: "HPUB unannounced", send: "HPUB a 18 20\r\nNATS/1.0\r\nA: b\r\n\r\nhi\r\n", expect: "", closes: true },
  { name: "HPUB above the limit", connect: headers, send: "HPUB a 2 1048577\r\n", expect: tooLarge, closes: true },
];

const nobody: Probe[] = [
  {
    name: "request to nobody",
    connect: asking,
    send: "SUB _INBOX.x.* 7\r\nPUB nobody _INBOX.x.1 2\r\nhi\r\n",
    expect: status("_INBOX.x.1", "7"),
  },
  {
    name: "HPUB request to nobody",
    connect: asking,
    send: "SUB _INBOX.x.* 7\r\nHPUB nobody _INBOX.x.1 12 14\r\nNATS/1.0\r\n\r\nhi\r\n",
    expect: status("_INBOX.x.1", "7"),
  },
  { name: "request to nobody without an inbox", connect: asking, send: "PUB nobody r 2\r\nhi\r\n", expect: "" },
  {
    name: "request to nobody, unannounced",
    connect: headers,
    send: "SUB r 7\r\nPUB nobody r 2\r\nhi\r\n",
    expect: "",
  },
  {
    name: "request to nobody with echo false",
    connect: { ...asking, echo: false },
    send: "SUB nobody 1\r\nSUB _INBOX.x.* 7\r\nPUB nobody _INBOX.x.1 2\r\nhi\r\n",
    expect: status("_INBOX.x.1", "7"),
  },
  {
    name: "request to nobody with a queue as inbox",
    connect: asking,
    send: "SUB _INBOX.x.* q 7\r\nPUB nobody _INBOX.x.1 2\r\nhi\r\n",
    expect: "",
  },
  {
    name: "requests to nobody do not count against UNSUB",
    connect: asking,
    send: "SUB _INBOX.x.* 7\r\nUNSUB 7 1\r\n" + "PUB nobody _INBOX.x.1 2\r\nhi\r\n".repeat(2),
    expect: status("_INBOX.x.1", "7").repeat(2),
  },
  {
    name: "request to an invalid subject",
    connect: asking,
    send: "SUB _INBOX.x.* 7\r\nPUB a..b _INBOX.x.1 2\r\nhi\r\n",
    expect: status("_INBOX.x.1", "7"),
  },
];

export const probes: readonly Probe[] = [
  ...connecting,
  ...parsing,
  ...subjects,
  ...subscriptions,
  ...withHeaders,
  ...nobody,
];
