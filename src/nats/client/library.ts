/**
 * `@nats-io/nats-core` for the files of this folder. The version is here and not in the import map, which is not read
 * when the server is run from a web address.
 */
export * from "npm:@nats-io/nats-core@3.4.0/internal";
