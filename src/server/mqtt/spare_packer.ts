/** Keeps the buffer of an account's last batch for its next one. */
import type { Evictable, EvictableMemory } from "../../protocol/evictable_memory.ts";
import { MessagePacker } from "../../protocol/operations/message_packer.ts";

export class SparePacker implements Evictable {
  #memory: EvictableMemory | undefined;
  #packer: MessagePacker | undefined;

  constructor(memory: EvictableMemory | undefined) {
    this.#memory = memory;
  }

  take(): MessagePacker {
    const packer = this.#packer ?? new MessagePacker();
    this.evictOldest();
    return packer;
  }

  /** The packer's views become invalid. */
  give(packer: MessagePacker): void {
    packer.reset();
    this.#memory?.trim();
    this.#packer = packer;
    this.#memory?.set(this, packer.capacity);
  }

  evictOldest(): void {
    this.#packer = undefined;
    this.#memory?.set(this, 0);
  }

  close(): void {
    this.evictOldest();
    this.#memory = undefined;
  }
}
