/** The library for encrypted callouts. It is a module of its own, so that only they load it. */
export { nkeys } from "npm:@nats-io/nats-core@3.4.0/internal";
