/**
 * A node that may not hold queues declares those that a first message or job would create, because
 * a declaration finds a node with a storage.
 */
import type { SystemHost } from '../../../cluster/contract/index.ts'

export class RemoteCreations {
  readonly #host: Pick<SystemHost, 'call'>
  readonly #pending = new Map<string, Promise<void>>()

  constructor(host: Pick<SystemHost, 'call'>) {
    this.#host = host
  }

  pending(name: string): Promise<void> | undefined {
    return this.#pending.get(name)
  }

  /**
   * Rejects if no node has a storage. Concurrent callers share one declaration.
   * @param exists Resolves with true if another node turns out to have the queue.
   */
  create(name: string, exists?: () => Promise<boolean>): Promise<void> {
    return this.#pending.getOrInsertComputed(name, () =>
      this.#declare(name, exists).finally(() => this.#pending.delete(name)),
    )
  }

  async #declare(name: string, exists?: () => Promise<boolean>): Promise<void> {
    if (!(await exists?.())) await this.#host.call('queue_declare', { queue_name: name })
  }
}
