/** Validation of public nkeys in the configuration. */
export { isPublicKey } from "../../protocol/nkeys.ts";
