/** The sizes of the disks, and another program that takes their bytes or their inodes. */
import { MemoryFiles } from "../../support/virtual/memory_files.ts";
import type { SiteNode } from "../../support/mqtt/mqtt_site.ts";
import type { EdgeSimulation } from "./edge_simulation.ts";

const FILE_LIMIT = 600;
/** The sizes of three disks, as multiples of the smallest. */
const SIZES = [[1, 1, 1], [1, 1, 1], [1, 1, 4], [1, 2, 2]];
/** Earlier releases did not adapt their slices to the disk. A store that sees a disk this much larger does the same. */
const OVERSIZE = 4;

export class Disks {
  /** What a quorum can hold. */
  readonly capacity: number;
  readonly hasUnequalQuorum: boolean;
  /** The live data may exceed a node's disk meanwhile. */
  isFilling = false;
  readonly #sizes = new Map<SiteNode, number>();
  readonly #fileLimit: number;
  readonly #hasLargeSlices: boolean;

  constructor(readonly sim: EdgeSimulation, smallest: number, mayVary: boolean) {
    const { random, nodes } = sim;
    const sizes = mayVary && nodes.length > 1 ? random.pick(SIZES) : [1, 1, 1];
    const shift = random.below(3);
    nodes.forEach((node, i) => this.#sizes.set(node, smallest * sizes[(i + shift) % 3]!));
    this.capacity = smallest * sizes[1]!;
    this.hasUnequalQuorum = this.capacity > smallest;
    this.#fileLimit = mayVary && random.chance(0.4) ? FILE_LIMIT : Infinity;
    this.#hasLargeSlices = mayVary && random.chance(0.25);
    for (const node of nodes) this.replace(node);
  }

  toString(): string {
    const slices = this.#hasLargeSlices ? ", large slices" : "";
    return `disks of ${[...this.#sizes.values()].join(", ")} bytes and ${this.#fileLimit} files${slices}`;
  }

  get largest(): SiteNode {
    return this.sim.nodes.reduce((one, other) => other.files.capacity > one.files.capacity ? other : one);
  }

  get use(): string {
    const useOf = ({ files }: SiteNode) =>
      `${Math.round(100 * files.used / files.capacity)} % in ${files.fileCount} files`;
    return this.sim.nodes.map(useOf).join(", ");
  }

  /** Gives a node that is down an empty disk. */
  replace(node: SiteNode): void {
    node.files = Object.assign(new MemoryFiles(), { capacity: this.#sizes.get(node), fileLimit: this.#fileLimit });
  }

  /** A store plans its slices when it is opened, before it is recovered. */
  mount(node: SiteNode, files: MemoryFiles): void {
    files.reportsSpace = true;
    const measure = files.space.bind(files);
    files.space = () => {
      const space = measure()!;
      return this.#hasLargeSlices && node.isImporting ? { ...space, size: OVERSIZE * space.size } : space;
    };
  }

  takeBytes(): void {
    for (const { name, files } of this.#someNodes()) {
      this.sim.note(`another program takes the last ${files.capacity - files.used} bytes of ${name}`);
      if (files.fileCount >= files.fileLimit) continue;
      const file = files.open("/other", { mode: "create" });
      file.writeAt(new Uint8Array(Math.max(0, files.capacity - files.used)), file.size());
      file.close();
    }
  }

  /** Returns whether the disks have a limit on files. */
  takeFiles(): boolean {
    if (this.#fileLimit === Infinity) return false;
    for (const { name, files } of this.#someNodes()) {
      this.sim.note(`another program takes the last ${files.fileLimit - files.fileCount} inodes of ${name}`);
      files.fileLimit = Math.min(files.fileLimit, files.fileCount);
    }
    return true;
  }

  giveBack(): void {
    for (const { files } of this.sim.nodes) {
      files.fileLimit = this.#fileLimit;
      files.remove("/other");
    }
  }

  #someNodes(): readonly SiteNode[] {
    const { random, nodes } = this.sim;
    return random.chance(0.7) ? nodes : nodes.filter(() => random.chance(0.5));
  }
}
