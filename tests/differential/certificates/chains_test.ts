/** Go presents generated chains to this server's TLS, as a client and as a server. The verdicts must be Go's own. */
import assert from "node:assert/strict";
import { NetworkFailed } from "../../../src/ports/network.ts";
import { systemNetwork } from "../../../src/system/mod.ts";
import { serverIdentity } from "../../support/certificates.ts";
import { TEST_TIMEOUT } from "../../support/deadline.ts";
import { scenario } from "../../support/scenario.ts";
import { rounds } from "../../support/series.ts";
import { type ChainCase, generate, go, type Role, SEED } from "./generator.ts";

const network = systemNetwork();

/** The deliberate differences, which the README explains. `change` is the cause, and the others match the errors. */
const EXCEPTIONS = [
  { change: "own: version 1", ours: /is of X\.509 version 1/, go: /^$/ },
  { change: "own: RSA-1024", ours: /signature is not taken/, go: /^$/ },
  { change: "own: critical policies", ours: /signature is not taken/, go: /^$/ },
  { change: "negative serial number", ours: /^$/, go: /negative serial number|unknown authority/ },
  { change: "own: underscore in PrintableString", ours: /^$/, go: /invalid PrintableString/ },
];

async function ourRefusal(port: number, index: number, { authorities, host }: ChainCase, role: Role): Promise<string> {
  const timeout = TEST_TIMEOUT;
  const connection = await network.dial({ host: "127.0.0.1", port }, { timeout });
  await connection.write(new TextEncoder().encode(`${role} ${index}\n`));
  try {
    const secured = role === "client"
      ? await network.secureServer(connection, { ...serverIdentity, authorities, verify: true, timeout })
      : await network.secureClient(connection, { authorities, serverName: host, timeout });
    await secured.close();
    return "";
  } catch (error) {
    if (error instanceof NetworkFailed) return error.message;
    throw error;
  }
}

scenario("chains are accepted as by Go, from clients and from servers", async (fixture) => {
  const { port, chains } = await generate(fixture, "chains", rounds(500, 3_000));
  const tally: Record<string, number> = { accepted: 0, refused: 0 };
  const mismatches: string[] = [];
  const compare = async (index: number, chain: ChainCase, role: Role) => {
    const ours = await ourRefusal(port, index, chain, role), theirs = chain.refusals[role];
    const agreed = ours === "" && theirs === "" ? "accepted" : ours !== "" && theirs !== "" ? "refused" : undefined;
    const outcome = agreed ??
      EXCEPTIONS.find((each) =>
        chain.changes.some((change) => change.endsWith(each.change)) && each.ours.test(ours) && each.go.test(theirs)
      )?.change;
    if (outcome !== undefined) tally[outcome] = (tally[outcome] ?? 0) + 1;
    else mismatches.push(`chain ${index} of a ${role} [${chain.changes}]: ours "${ours}", Go "${theirs}"`);
  };
  const waiting = chains.entries();
  // A refused client is given time to read the refusal, so several are handled at once.
  await Promise.all(Array.from({ length: 16 }, async () => {
    for (const [index, chain] of waiting) {
      for (const role of ["client", "server"] as const) await compare(index, chain, role);
    }
  }));
  console.log(`seed ${SEED}, ${chains.length} chains in both roles: ${JSON.stringify(tally)}`);
  for (const mismatch of mismatches) console.log(mismatch);
  assert.equal(mismatches.length, 0);
  assert.ok(Math.min(tally.accepted!, tally.refused!) > chains.length / 2, "the generator is one-sided");
}, { ignore: go === undefined });
