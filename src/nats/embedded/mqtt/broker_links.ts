/** The broker's links to the other nodes. A node has one at a time. */
import { NODE_TIMEOUT, type NodeLink, type NodeListener } from "../../../ports/mqtt.ts";
import { Link, type NodeEvent, type NodeRequest } from "../../../protocol/mqtt/mod.ts";
import { type LinkEnd, type NodeChannel, TICK } from "./node_channel.ts";

const encoder = new TextEncoder();

class RemoteNode implements NodeLink {
  hello: Extract<NodeRequest, { kind: "hello" }> | undefined;
  silentTicks = 0;
  isClosed = false;

  constructor(readonly address: string, readonly end: LinkEnd<NodeEvent, NodeRequest>) {}

  get node(): string {
    return this.hello?.node ?? "";
  }

  get backlog(): number {
    return this.end.link.backlog;
  }

  send(event: NodeEvent): void {
    if (!this.isClosed) this.end.send(event);
  }
}

export class BrokerLinks {
  readonly #channel: NodeChannel;
  readonly #term: number;
  readonly #listener: NodeListener;
  readonly #address: string;
  /** By address. */
  readonly #nodes = new Map<string, RemoteNode>();

  constructor(channel: NodeChannel, term: number, listener: NodeListener) {
    this.#channel = channel;
    this.#term = term;
    this.#listener = listener;
    this.#address = channel.listen((frame, from) => this.#receive(frame, from));
    this.tick();
  }

  tick(): void {
    this.#channel.send(this.#channel.beacons, this.#address, encoder.encode(String(this.#term)));
    for (const node of [...this.#nodes.values()]) {
      if (++node.silentTicks * TICK > NODE_TIMEOUT) this.#end(node, true);
      else node.end.heartbeat();
    }
  }

  close(): void {
    this.#channel.stopListening(this.#address);
    for (const node of this.#nodes.values()) this.#reset(node);
  }

  #receive(frame: Uint8Array, from: string): void {
    if (!this.#nodes.has(from) && Link.opens(frame)) {
      this.#nodes.set(from, new RemoteNode(from, this.#channel.open(from, this.#address)));
    }
    const node = this.#nodes.get(from);
    if (node === undefined) return this.#channel.send(from, this.#address, Link.RESET);
    const requests = node.end.receive(frame);
    if (requests === undefined) return this.#end(node, false);
    node.silentTicks = 0;
    for (const request of requests) {
      if (request.kind === "hello") this.#greet(node, request);
      if (!node.isClosed) this.#listener.received(node, request);
    }
  }

  /** The link replaces an earlier one of its node. */
  #greet(node: RemoteNode, hello: NonNullable<RemoteNode["hello"]>): void {
    const other = [...this.#nodes.values()].find((each) => each.hello?.node === hello.node);
    const isOvertaken = other?.hello?.process === hello.process && other.hello.attempt > hello.attempt;
    node.hello = hello;
    if (other !== undefined) this.#end(isOvertaken ? node : other, false);
    // The node holds some requests until its first frame.
    if (!node.isClosed) node.end.heartbeat();
  }

  #end(node: RemoteNode, isLost: boolean): void {
    this.#reset(node);
    this.#listener.closed(node, isLost);
  }

  #reset(node: RemoteNode): void {
    node.isClosed = true;
    this.#nodes.delete(node.address);
    this.#channel.send(node.address, this.#address, Link.RESET);
  }
}
