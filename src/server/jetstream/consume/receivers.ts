/** The clients that take a consumer's messages: waiting pull requests, or the subscribers of a deliver subject. */
import type { Audience } from "../../../ports/message_bus.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { OutgoingMessage } from "./outgoing_message.ts";

export interface Receivers extends Audience {
  /** An upper bound of the messages that they take now. It bounds the next read; {@link send} decides. */
  readonly demand: number;
  /** The subject that the last message was sent to. */
  readonly lastSubject: Uint8Array | undefined;
  /** Sends the message to one receiver that can take it. Returns `false` if there is none. */
  send(message: OutgoingMessage, now: Millis): boolean;
  /** A dispatch pass has ended. `isDrained`: no message waits for a receiver. */
  passEnded(isDrained: boolean, now: Millis): void;
  /** When {@link wake} is due. */
  readonly wakeAt: Millis;
  wake(now: Millis): void;
  /** Whether a client is waiting for messages. */
  isActive(): boolean;
  /** What {@link isActive} would return unless a client has left unnoticed. It costs no lookup. */
  readonly hasClients: boolean;
  /** Whether a client's departure wakes the service. Otherwise that has to ask. */
  readonly reportsDepartures: boolean;
  /** The service has ended. */
  close?(): void;
  /** The consumer was deleted, or the server shuts down. */
  end(reason: "deleted" | "shutdown"): void;
}
