/** Routes a committed operation to the function that applies it. */
import type { Operation, SetStream } from "../protocol/operations/operations.ts";
import { isRefusal, type Outcome } from "../protocol/operations/outcomes.ts";
import type { Millis } from "../protocol/units.ts";
import {
  afterStreamChange,
  createChannel,
  deleteChannel,
  deleteMessage,
  expire,
  identifyOrigin,
  markRestore,
  markTime,
  publish,
  purge,
  restartSource,
  setLimits,
  setStream,
  setTime,
} from "./streams/mod.ts";
import { type Context, correctTime } from "./core/mod.ts";
import { acknowledgeOriginal } from "./delivery/mod.ts";
import { connect, disconnect, subscribe, unsubscribe } from "./stan/mod.ts";
import { applyAcks, deleteConsumer, restartConsumer, setConsumer } from "./consumers/mod.ts";
import { applyLoad } from "./stream_load.ts";
import { followRetention, removeMessages } from "./retention/mod.ts";
import { setBudget } from "./memory_use.ts";

/** Never throws. An operation that cannot be applied returns a refusal, the same on every node. */
export function applyOperation(context: Context, operation: Operation, index: number, now: Millis): Outcome {
  switch (operation.kind) {
    case "publish": {
      const outcome = publish(context, operation, now);
      if (operation.original === undefined || isRefusal(outcome)) return outcome;
      // A full stream has not stored the dead letter, so the original stays pending.
      if (outcome.kind === "published" && outcome.count === 0 && operation.original.subscriptionId > 0) return outcome;
      acknowledgeOriginal(context, operation.original);
      const from = context.state.channels.get(operation.original.channel);
      if (from?.stream !== undefined) afterStreamChange(context, from, "expire");
      return outcome;
    }
    case "create channel":
      return createChannel(context, operation, index, now);
    case "delete channel":
      return deleteChannel(context, operation, now);
    case "connect":
      return connect(context, operation, now);
    case "disconnect":
      return disconnect(context, operation, now);
    case "subscribe":
      return subscribe(context, operation, now);
    case "unsubscribe":
      return unsubscribe(context, operation, now);
    case "expire":
      return expire(context, operation);
    case "set limits":
      return setLimits(context, operation, now);
    case "set stream":
      return updateStream(context, operation, now);
    case "set consumer":
      return setConsumer(context, operation, now);
    case "restart consumer":
      return restartConsumer(context, operation, now);
    case "delete consumer":
      return deleteConsumer(context, operation);
    case "delete message":
      return deleteMessage(context, operation);
    case "remove messages":
      return removeMessages(context, operation);
    case "commit acks":
    case "import acks":
      return applyAcks(context, operation);
    case "restart source":
      return restartSource(context, operation);
    case "identify origin":
      return identifyOrigin(context, operation);
    case "mark restore":
      return markRestore(context, operation);
    case "purge":
      return purge(context, operation);
    case "begin load":
    case "load messages":
    case "finish load":
      return applyLoad(context, operation, index, now);
    case "correct time":
      return correctTime(context, operation);
    case "set budget":
      return setBudget(context, operation);
    case "set time":
      return setTime(context, operation);
    case "mark time":
      return markTime(context, operation);
  }
}

/** Sets the stream, and applies a retention policy or version that is new to it. */
function updateStream(context: Context, operation: SetStream, now: Millis): Outcome {
  const channel = context.state.channels.get(operation.channel);
  const rules = () => `${channel?.stream?.config.retention} ${channel?.stream?.version}`;
  const before = rules();
  const outcome = setStream(context, operation, now);
  if (channel !== undefined && rules() !== before) followRetention(context, channel);
  return outcome;
}
