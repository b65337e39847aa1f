/** The subscriptions that the server makes for imports. */
import { NatsSubscription } from "../subjects/mod.ts";

/** Such a subscription does not itself trigger imports. */
export class ImportSubscription extends NatsSubscription {}
