/** How the MQTT broker learns what a session's user may do, also while its client is away. */

export interface SessionRights {
  /** Changes whenever {@link mayReceive} does; empty if it permits everything. */
  readonly readRules: string;
  mayPublish(subject: string): boolean;
  /** `group` is the name of a shared subscription, or empty. */
  mayReceive(subject: string, group: string): boolean;
}

export interface RightsSource {
  /** Increases whenever users or their permissions may have changed. */
  readonly rightsVersion: number;
  /** Applies this server's configuration to the `login` of a claim. Returns `undefined` if it has no such user. */
  rightsOf(account: string, login: string, clientId: string): SessionRights | undefined;
}
