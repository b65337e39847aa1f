/** What sessions and imports know of message tracing. The implementation is loaded with the first traced message. */
import type { ByteText } from "../../../protocol/bytes/byte_text.ts";
import type { Message } from "../messages/message.ts";
import type { NatsSubscription } from "../subjects/mod.ts";
import type { Account } from "./account.ts";
import type { Interested } from "./delivery.ts";
import type { Origin, ServerLink } from "./server_link.ts";

/** An import that a traced message passes. Subjects have one character per byte. */
export interface Crossing {
  /** The account that the message enters. */
  readonly account: Account;
  /** Whether that account lets the trace continue inside it. */
  readonly allowsTrace: boolean;
}

export interface ServiceCrossing extends Crossing {
  /** The subject in the importing account, and in the exporting one before its mappings. */
  readonly from: string;
  readonly to: string;
  /** Returns a subject in the exporting account whose messages go to `destination` in the importing one. */
  returnPath(destination: ByteText): ByteText;
}

/** Delivers an imported message to the interest that it was imported for. */
export interface Carrier {
  hand(subscription: NatsSubscription, message: Message): boolean;
  pass(link: ServerLink, account: string, message: Message, queues: readonly string[]): boolean;
}

/** The trace of the message that an import is given. */
export interface Trace {
  /** Whether the message must not reach its recipients. */
  readonly isOnly: boolean;
  /** Delivers a request in the exporting account. Returns whether it had a recipient. */
  enterService(crossing: ServiceCrossing, interested: Interested, request: Message): boolean;
  /** `message` has the importing account's subject, and `shadow` is the subscription that it has matched. */
  enterStream(crossing: Crossing, shadow: NatsSubscription, message: Message): Carrier;
}

/** A client's publish that may be traced. Exactly one method is called. */
export interface TracedPublish {
  refuse(error: string): void;
  /** `message` has been mapped. Returns whether it had a recipient. */
  deliver(interested: Interested, message: Message): boolean;
}

/** A message with trace headers from another server. */
export interface TracedArrival {
  readonly link: ServerLink;
  readonly from: Origin;
  readonly account: Account;
  /** The message as it has arrived, and after the account's mappings. */
  readonly received: Message;
  readonly mapped: Message;
  readonly queues: readonly string[];
  /** Whether the other server may publish to a subject. */
  mayPublish(subject: ByteText): boolean;
}
