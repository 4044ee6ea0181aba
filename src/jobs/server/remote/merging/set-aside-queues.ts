/**
 * The queues of this node that have lost their name to another node's queue, and wait for an
 * operator to import or discard them.
 *
 * Such a queue is in the state of one whose last messages are moving: it delivers nothing, has no
 * routes or schedules, and is neither found nor announced. Every call therefore goes to the owner.
 */

import type { FabricHost } from '../../../../cluster/contract/index.ts'
import { commands } from '../../../../core/telemetry/index.ts'
import { adviceForClone, type SetAsideQueue } from '../../diagnosis/division-doctor.ts'
import type { Queue } from '../../front/queue.ts'
import type { QueueSources } from '../../registry/queue-definitions.ts'
import type { QueueTransferDeps } from './queue-transfer.ts'

type Deps = QueueTransferDeps & { readonly fabric: Pick<FabricHost, 'announcer'> }

export class SetAsideQueues {
  readonly #deps: Deps
  readonly #queues = new Map<string, { readonly queue: Queue; readonly sources: QueueSources }>()

  constructor(deps: Deps) {
    this.#deps = deps
  }

  has(name: string): boolean {
    return this.#queues.has(name)
  }

  names(): Iterable<string> {
    return this.#queues.keys()
  }

  /** Returns those of the jobs that the copy with this claim has. Rejects with `StorageError`. */
  async jobsAmong(
    name: string,
    source: string,
    ids: readonly string[],
  ): Promise<readonly string[] | 'no_queue'> {
    const { claims } = this.#deps
    if (claims.idOf(name) !== source) return 'no_queue'
    const reports = await this.#queues.get(name)?.queue.jobs.reports(ids)
    if (reports !== undefined)
      return reports.flatMap(({ job_id, state }) => (state === 'unknown' ? [] : job_id))
    // During an import, any job may be in transit.
    return claims.ownerOf(name) === undefined ? 'no_queue' : ids
  }

  list(): SetAsideQueue[] {
    return [...this.#queues].map(([name, { queue }]) => ({
      name,
      owner: this.#deps.claims.ownerOf(name) ?? '',
      waiting: queue.statistics().current_queue_size,
      has_open_jobs: queue.moves?.hasOpenJob() === true,
      ...(this.#deps.claims.of(name)?.isClone && { is_clone: true }),
    }))
  }

  /** Returns the advice with the commands that end the wait. */
  adviceFor(name: string): string {
    const { nodeId } = this.#deps.fabric
    if (this.#deps.claims.of(name)?.isClone)
      return `It seems to come from a stale clone of the owner's disk. ${adviceForClone(name, nodeId)}`
    return `Keep its contents with ${commands.queueMerge(name, nodeId)}, or delete them with ${commands.queueDiscard(name, nodeId)}. If the owner is lost for good, let it serve again with ${commands.queueForce(name, nodeId)}`
  }

  /** @param owner The node that has the cluster's queue. */
  add(queue: Queue, owner: string): void {
    const { announce, claims, env, fabric, follow, queues } = this.#deps
    const { moves, name } = queue
    moves?.begin()
    claims.setOwner(name, owner)
    // Other nodes must hear of the owner first. One that cannot reach the owner would otherwise
    // take the withdrawal of this queue for the deletion of the name.
    announce(queue)
    fabric.announcer.flush?.()
    this.#queues.set(name, { queue, sources: queues.takeSources(name) })
    queues.release(name)
    moves?.followWith(follow(name))
    env.log
      .scope('queue.manager')
      .warn(
        `queue ${name} of this node is set aside, because ${owner} ${claims.of(name)?.isClone ? 'has, or has deleted, the same queue' : 'owns that name'}. ${this.adviceFor(name)}`,
      )
  }

  /** Makes a queue visible again, so that it can be moved. It still delivers nothing. */
  takeOut(name: string): Queue | undefined {
    const { queues } = this.#deps
    const found = this.#queues.get(name)
    if (found === undefined) return undefined
    this.#queues.delete(name)
    queues.takeBack(found.queue)
    queues.addSources(name, found.sources)
    return found.queue
  }

  /** Lets a queue serve its name again. */
  reinstate(name: string): void {
    this.#deps.claims.setOwner(name, undefined)
    this.takeOut(name)?.moves?.cancel()
  }

  /** Deletes a queue with all its contents. Resolves with false if none is set aside. */
  async discard(name: string): Promise<boolean> {
    const found = this.#queues.get(name)
    if (found === undefined) return false
    this.#deps.queues.end(found.queue)
    this.#queues.delete(name)
    await this.#deps.claims.drop(name)
    return true
  }
}
