/** The settings of the `mqtt` block that Mosquitto has and nats-server does not. */
import type { AccessFile } from "../protocol/subjects/topic_rules.ts";

export interface MqttLoginOptions {
  /** A second port, to which `tls` applies instead of the first. */
  tlsListen?: { host: string; port: number };
  /** The entries of `password_file`. */
  passwords?: { user: string; password: string }[];
  /** The rules of `acl_file`. */
  accessFile?: AccessFile;
  /** Absent: clients need credentials if there are any. */
  allowsAnonymous?: boolean;
  /** Whether the common name of a client's certificate is its user. */
  usesCommonName?: boolean;
  /** Whether a client's user name replaces its client id. */
  usesUserAsClientId?: boolean;
  /** The account of the clients that are not among the configured users. */
  account?: string;
}
