/**
 * The conventions of key-value buckets. Clients implement a bucket on an indexed stream: a put is a publish to
 * `$KV.<bucket>.<key>`, the history is `max_msgs_per_subject`, and a get is a direct get of the subject's last message.
 */

/** Returns the key in `$KV.<bucket>.<key>`. */
export function keyOfSubject(subject: string): string {
  return subject.slice(subject.indexOf(".", subject.indexOf(".") + 1) + 1);
}

/** Whether a message with this header block purges its key. */
export function isKeyPurge(headers: string): boolean {
  return /^KV-Operation: *PURGE\r$/m.test(headers);
}
