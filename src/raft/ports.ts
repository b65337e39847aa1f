/** The ports that a cluster node needs. */
import type { Clock } from "../ports/clock.ts";
import type { Files } from "../ports/files.ts";
import type { Log } from "../ports/log.ts";
import type { MessageBus } from "../ports/message_bus.ts";
import type { Network } from "../ports/network.ts";
import type { Random } from "../ports/random.ts";
import type { Awaitable } from "../protocol/units.ts";

export interface RaftPorts {
  /** Opens a dedicated NATS connection. `role` (`raft` or `raft_snap`) becomes part of its name. */
  openBus(role: string): Awaitable<MessageBus>;
  /** Without it, there are no direct links. */
  readonly network?: Network;
  readonly files: Files;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  /** This node must stop. The process logs `reason` and exits. */
  onFatal(reason: string, exitCode: number): void;
}
