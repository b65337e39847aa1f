/** The rules of a Mosquitto access file. */

export interface TopicRule {
  readonly access: "read" | "write" | "readwrite" | "deny";
  /** An MQTT topic filter. */
  readonly filter: string;
}

export interface AccessFile {
  /** The `topic` lines, by user. The name of anonymous clients is empty. */
  readonly users: readonly (readonly [name: string, rules: readonly TopicRule[]])[];
  /** The `pattern` lines, in which `%u` stands for the user and `%c` for the client id. */
  readonly patterns: readonly TopicRule[];
}

/** A rule for subjects. Of a list of them, the first that matches decides. */
export interface SubjectAccess {
  readonly access: TopicRule["access"];
  readonly pattern: string;
}
