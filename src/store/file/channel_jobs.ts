/** Serializes background jobs per channel. A deletion waits for the running job and prevents new ones. */

export class ChannelJobs {
  readonly #running = new Map<object, Promise<void>>();
  readonly #deleting = new WeakSet<object>();

  /** Whether the channel is being deleted or was deleted. */
  isDeleting(channel: object): boolean {
    return this.#deleting.has(channel);
  }

  /** Runs `job` after the channel's earlier jobs, unless the channel is being deleted by then. */
  async run(channel: object, job: () => Promise<void>): Promise<void> {
    const before = this.#running.get(channel) ?? Promise.resolve();
    const mine = before.catch(() => {}).then(() => this.isDeleting(channel) ? undefined : job());
    this.#running.set(channel, mine);
    try {
      await mine;
    } finally {
      if (this.#running.get(channel) === mine) this.#running.delete(channel);
    }
  }

  /** Blocks new jobs, waits for the running one, then runs `deletion`. */
  async delete(channel: object, deletion: () => Promise<void>): Promise<void> {
    this.#deleting.add(channel);
    await this.#running.get(channel)?.catch(() => {});
    try {
      await deletion();
    } catch (error) {
      this.#deleting.delete(channel);
      throw error;
    }
  }
}
