/** The usual troubles of MQTT devices. */

export const TROUBLE_KINDS = ["shared_id", "denied_publish", "oversized", "refused_login", "failed_handshake"] as const;
export type TroubleKind = typeof TROUBLE_KINDS[number];

/** Something that has recently gone wrong for a device. A field is empty if it is not known. */
export interface Trouble {
  readonly kind: TroubleKind;
  readonly account: string;
  readonly client: string;
  readonly user: string;
  readonly topic: string;
  readonly host: string;
  readonly text: string;
  /** Whether the server has admitted the client. Anyone can cause the other troubles. */
  readonly isKnown: boolean;
  readonly count: number;
}
