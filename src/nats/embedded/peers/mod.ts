/**
 * What routes and leaf connections have in common: the handshake lines, remote interest, and message frames.
 * Knows accounts, and the parts of the protocol that both kinds share.
 * Must not know how servers discover each other, or their roles.
 */
export { FirstLines } from "./first_lines.ts";
export { type MessageVerbs, writePeerMessage } from "./message_writer.ts";
export { PeerInterests } from "./peer_interests.ts";
export { PeerMessage } from "./peer_message.ts";
export { watchWrites } from "./write_watch.ts";
export { writeProvenance } from "./provenance_line.ts";
