/** This node's connections to the other nodes: NATS, and direct links where they are available. */
import type { MessageBus } from "../ports/message_bus.ts";
import { StartFailed } from "../protocol/errors.ts";
import type { Millis } from "../protocol/units.ts";
import type { Message } from "./core/mod.ts";
import { DirectLinks } from "./links/mod.ts";
import { Discovery, type Presence } from "./members/mod.ts";
import { type LinkedProcess, type ReadFrame, SignedBus, Transport } from "./wire/mod.ts";
import type { CheckedOptions } from "./raft_options.ts";
import type { RaftPorts } from "./ports.ts";

/** A smaller `max_payload` would split an entry into too many chunks. */
const MIN_PAYLOAD = 8 * 1024;
/**
 * A link is used only while heartbeats arrive over NATS, with gaps of at most this fraction of the heartbeat timeout.
 */
const MISSED_HEARTBEATS = 0.35;
const SURVEY_DURATION: Millis = 200;
const ANY_ADDRESS = "0.0.0.0";
const NO_OFFER = new Uint8Array(0);
const UNSIGNED = "it was not signed with this cluster's secret";

export interface NetworkDependencies {
  readonly options: CheckedOptions;
  readonly ports: RaftPorts;
  readonly nodeId: string;
  readonly boot: string;
  /** Returns this node's presence. */
  self(): Presence;
  /** Receives another process's presence. If it replies to a current survey, that began at `askedAt`. */
  heard(other: Presence, askedAt: Millis | undefined): void;
  message(message: Message): void;
  readFrame(frame: ReadFrame, from: LinkedProcess): void;
  /** All messages of one read have been delivered. */
  batchEnded(): void;
  /** A message was dropped because it is malformed or not for this node. */
  dropped(reason: string): void;
  /** Returns the cluster identity, or an empty string while it is unknown. */
  identity(): string;
  isMember(id: string, incarnation: string): boolean;
  /** A direct link to that node broke. */
  linkBroken(id: string): void;
}

/** The connections of an open network. */
export interface Links {
  readonly control: MessageBus;
  readonly bulk: MessageBus;
  /** The bus for operators' requests. They are unsigned, and NATS permissions protect them. */
  readonly operators: MessageBus;
  readonly transport: Transport;
  readonly discovery: Discovery;
  /** Absent if direct links are disabled. */
  readonly direct: DirectLinks | undefined;
}

export class Network {
  readonly #deps: NetworkDependencies;
  readonly #buses: MessageBus[] = [];
  #links: Links | undefined;

  constructor(deps: NetworkDependencies) {
    this.#deps = deps;
  }

  /** Resolves when other nodes can reach this one. Throws StartFailed. */
  async open(): Promise<Links> {
    const { options: { clusterId, heartbeatTimeout }, ports: { clock }, nodeId, boot, ...events } = this.#deps;
    const control = await this.#connect("raft");
    const bulk = await this.#connect("raft_snap");
    const direct = this.#openDirectLinks((bytes, from) => transport.receive(bytes, from));
    const silence = heartbeatTimeout * MISSED_HEARTBEATS;
    const transport = new Transport({
      ...{ clusterId, nodeId, boot, control, bulk, events, clock, silence, directPath: direct },
    });
    const heard = (other: Presence, askedAt: Millis | undefined) => {
      direct?.heard(other);
      events.heard(other, askedAt);
    };
    const discovery = new Discovery(control, clock, clusterId, events.self, heard);
    this.#links = { control, bulk, operators: this.#buses[0]!, transport, discovery, direct };
    await transport.ready();
    return this.#links;
  }

  /** Available once the network is open. */
  get discovery(): Discovery {
    return this.#links!.discovery;
  }

  /** This node's link offer; empty if it has no direct links. */
  get linkOffer(): Uint8Array {
    return this.#links?.direct?.offer ?? NO_OFFER;
  }

  /** Surveys until the process with this boot id has replied or turns out to be gone. */
  async confirm(boot: string): Promise<void> {
    await this.#links?.discovery.responds(boot);
  }

  /** Asks all processes once for their presence. */
  async survey(): Promise<void> {
    await this.#links?.discovery.survey(SURVEY_DURATION, undefined, SURVEY_DURATION);
  }

  /** Resolves when all sent messages have left this process or cannot be sent. */
  async flush(): Promise<void> {
    await Promise.allSettled(this.#buses.map((bus) => bus.flush()));
  }

  async close(): Promise<void> {
    this.#links?.discovery.close();
    this.#links?.transport.close();
    this.#links?.direct?.close();
    await Promise.allSettled(this.#buses.map((bus) => bus.close()));
  }

  #openDirectLinks(message: (bytes: Uint8Array, from: LinkedProcess) => void): DirectLinks | undefined {
    const { options, ports, nodeId, boot, identity, isMember, batchEnded, linkBroken: broken } = this.#deps;
    const { clusterId, secret, links, linksListen: { host, port } } = options;
    const { network, clock, random, log } = ports;
    if (!links || network === undefined) return undefined;
    const way = this.#buses[0]!.way ?? { host: "", encrypted: false };
    return new DirectLinks({
      ...{ network, clock, random, log, clusterId, secret, nodeId, boot },
      listen: { host: host || way.host || ANY_ADDRESS, port },
      encrypted: way.encrypted,
      ...{ identity, isMember, message, batchEnded, broken },
      offerChanged: () => this.#links?.discovery.tell(),
    });
  }

  async #connect(role: string): Promise<MessageBus> {
    const bus = await this.#deps.ports.openBus(role);
    this.#buses.push(bus);
    if (bus.maxPayload < MIN_PAYLOAD) {
      throw new StartFailed(`NATS takes messages of ${bus.maxPayload} bytes at most; clustering needs ${MIN_PAYLOAD}`);
    }
    const { options: { secret, clusterId }, dropped } = this.#deps;
    return secret === "" ? bus : new SignedBus(bus, secret, clusterId, () => dropped(UNSIGNED));
  }
}
