/**
 * Direct links are TCP connections between nodes that carry entries, their acknowledgements and read frames. This folder
 * handles addresses, keys and peer authentication. It does not interpret messages or know the leader.
 *
 * - Each node dials every other member and sends only on the links it dialled. Either link of a pair may be missing.
 * - A node offers its addresses and public key in its presence, over NATS. The proof uses the two processes' shared
 * secret, the cluster identity and, if configured, the cluster's `secret`.
 * - A link is encrypted if either node's NATS connection is, or if the cluster has a `secret`. It then uses mutual TLS
 * instead of the proof, with the keys in the offers. The `secret` signs the offers.
 * - Votes and heartbeats stay on NATS, and a link is used only while they arrive from that node. A leader that clients
 * cannot reach therefore loses its followers too.
 * - Raft resends what a broken link loses, and the next message goes over NATS.
 * - A broken or silent link only makes a node probe its leader over NATS.
 * - Releases without links make no offer and are not dialled.
 */
export { DirectLinks } from "./direct_links.ts";
