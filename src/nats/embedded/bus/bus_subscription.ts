/** A subscription of an in-process bus. */
import type { ByteText } from "../../../protocol/bytes/byte_text.ts";
import type { Handler, StoringStream } from "../../../ports/message_bus.ts";
import { NatsSubscription, type Target } from "../subjects/mod.ts";

export class BusSubscription extends NatsSubscription {
  readonly handler: Handler;
  readonly stream: StoringStream | undefined;
  constructor(bus: Target, subject: ByteText, sid: ByteText, handler: Handler, stream?: StoringStream) {
    super(bus, subject, undefined, sid);
    this.handler = handler;
    this.stream = stream;
  }
}
