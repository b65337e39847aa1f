/** Holds the configuration readers to the keys and the mapping functions of the table. */
import { isDeepStrictEqual } from "node:util";
import { createAccount, createCurve, createOperator, createUser } from "@nats-io/nkeys";
import { ineffectiveNats } from "../../../src/compose/wiring/nats/unsupported_nats.ts";
import type { Options } from "../../../src/config/mod.ts";
import { rowOfKey } from "../../../src/config/rows/mod.ts";
import { parseCommandLine } from "../../../src/config/with_files.ts";
import { byteTextOf } from "../../../src/protocol/bytes/byte_text.ts";
import { SubjectMappings } from "../../../src/protocol/subjects/subject_mappings.ts";
import { token } from "../../support/nats/nats_credentials.ts";
import { checkRows, type Row } from "./table.ts";

const PEM = "-----BEGIN CERTIFICATE-----\n-----BEGIN PRIVATE KEY-----";
const [operator, account, user] = [createOperator(), createAccount(), createUser()];
const VALUES: Readonly<Record<string, string>> = {
  CERTIFICATE: "cert_file: cert.pem, key_file: key.pem",
  OPERATOR_KEY: operator.getPublicKey(),
  OPERATOR_JWT: token(operator, operator, "operator", {}),
  ACCOUNT_KEY: account.getPublicKey(),
  ACCOUNT_JWT: token(operator, account, "account", {}),
  OTHER_ACCOUNT_KEY: createAccount().getPublicKey(),
  USER_KEY: user.getPublicKey(),
  USER_SEED: new TextDecoder().decode(user.getSeed()),
  OTHER_KEY: createUser().getPublicKey(),
  CURVE_KEY: createCurve().getPublicKey(),
};

/** Returns the options, or the problems that `-check` would name. */
function read(text: string): Options | string {
  const file = text.replace(/\b[A-Z_]+\b/g, (word) => VALUES[word] ?? word);
  const parsed = parseCommandLine(["-c", "x.conf"], {
    read: (path) => path === "x.conf" ? file : PEM,
    env: () => undefined,
  });
  if (parsed.kind !== "run") return parsed.kind === "exit" ? parsed.stderr : parsed.kind;
  // A sample may replace a key that its block needs.
  const warnings = parsed.warnings.filter((line) => !line.includes("takes the place"));
  return [parsed.stderr, ...warnings, ...parsed.options.process.securityErrors ?? []].join("") || parsed.options;
}

function refusalFault({ name, note }: Row, outcome: unknown): string | undefined {
  const isRight = typeof outcome === "string" && outcome.includes(name) && outcome.includes(note);
  return isRight ? undefined : `not refused so: ${outcome}`;
}

Deno.test("each configuration key changes an option, is announced as inert, or is refused with its remedy", () =>
  checkRows("keys", (row) => {
    const outcome = read(row.place.replace("@", `${row.name}: ${row.sample}`));
    if (row.status === "refused") return refusalFault(row, outcome);
    if (typeof outcome === "string") return outcome;
    const isWarned = ineffectiveNats(outcome.nats).some((line) =>
      line.includes(row.name) && line.includes("no effect")
    );
    const isListed = row.place === "@"
      ? rowOfKey("nats", row.name)?.idle
      : row.place.startsWith("feature_flags")
      ? rowOfKey("nats", "feature_flags")?.help.includes(row.name)
      : rowOfKey("nats.tls", row.name)?.help.startsWith("No effect");
    if (row.status === "inert") return isWarned || isListed ? undefined : "neither the log nor the manual says so";
    if (isWarned || isListed) return "it is said to have no effect";
    return isDeepStrictEqual(outcome, read(row.place.replace("@", "") || "port: 4222")) ? "nothing changes" : undefined;
  }));

Deno.test("each mapping function gives nats-server's subject, or is refused with its remedy", () =>
  checkRows("functions", (row) => {
    const [destination, expected] = row.sample.split(" ");
    const outcome = read(`mappings { "${row.place}": "${destination}" }`);
    if (row.status === "refused") return refusalFault(row, outcome);
    if (typeof outcome === "string") return outcome;
    const mapped = new SubjectMappings(outcome.nats.mappings, () => 0).apply(byteTextOf("ab-cd.ab-cd.x"), "");
    return mapped === expected ? undefined : mapped;
  }));
