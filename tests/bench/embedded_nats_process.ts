/**
 * The embedded NATS server alone in a process, for benches: prints its port and runs until it is killed. Argument:
 * `tls`; `hub`, which prints the port for leaf nodes as well; or that port, to be a leaf node there.
 */
import { serverIdentity } from "../support/certificates.ts";
import { startEmbedded } from "../support/nats/embedded_nats.ts";
import { hubOptions, leafOptions } from "../support/nats/leaves.ts";

const [kind = ""] = Deno.args;
const options = kind === "tls" ? { tls: serverIdentity } : kind === "hub" ? hubOptions() : leafOptions(Number(kind));
const server = await startEmbedded(/^(tls|hub|\d+)$/.test(kind) ? options : {});
console.log([server.address.port, server.leaves.address?.port ?? ""].join(" ").trim());
setInterval(() => {}, 1_000_000);
