/** How an account traces the messages that carry a sampled W3C `traceparent` header. */
export interface AccountTrace {
  /** The subject for the reports. */
  readonly destination: string;
  /** The percentage of those messages that are traced. */
  readonly sampling: number;
  /** Whether a publisher who may not publish to the destination goes untraced. Otherwise the message is refused. */
  readonly isOptional?: boolean;
}
