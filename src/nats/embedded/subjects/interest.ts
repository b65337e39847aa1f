/** The entries of the subject tree: local and remote interest. */
import { type ByteText, NO_BYTES } from "../../../protocol/bytes/byte_text.ts";
import type { Place } from "./subject_tree.ts";

/** Interest in the messages of a subject. */
export abstract class Interest {
  readonly subject: ByteText;
  /** Members of one queue group share its messages. */
  readonly queue: ByteText | undefined;
  /** Where the tree keeps this interest. Only the tree writes it. */
  place: Place | undefined = undefined;
  /** The index in the list at `place`. Only the tree writes it. */
  index = -1;

  /** Whether the interest belongs to another server. */
  readonly remote: boolean;

  constructor(subject: ByteText, queue: ByteText | undefined, remote: boolean) {
    this.remote = remote;
    this.subject = subject;
    this.queue = queue;
  }

  /** The bytes of its texts. */
  get textLength(): number {
    return this.subject.length + (this.queue?.length ?? 0);
  }

  /** Whether the tree holds it. */
  get active(): boolean {
    return this.place !== undefined;
  }
}

/** Another server's interest: one per connection, subject and queue group, however many subscriptions it stands for. */
export class RemoteInterest<Link> extends Interest {
  readonly route: Link;
  /** How many members of the queue group are there; 1 without a group. Change it through `SubjectTree.setWeight`. */
  weight: number;
  /** Whether it gets a queue group's messages only if there is no nearer member. */
  readonly isFar: boolean;
  /** The leaf cluster that it comes from, or empty. */
  readonly leafCluster: ByteText;

  constructor(
    route: Link,
    subject: ByteText,
    queue: ByteText | undefined,
    weight: number,
    { isFar = false, leafCluster = NO_BYTES } = {},
  ) {
    super(subject, queue, true);
    this.route = route;
    this.weight = weight;
    this.isFar = isFar;
    this.leafCluster = leafCluster;
  }
}
