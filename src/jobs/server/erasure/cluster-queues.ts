/**
 * The queues of the cluster, for one attempt at an erasure. A queue that fails is noted and is not
 * asked again, so that the attempt can erase what the others have.
 */
import { describeThrown, type Env } from '../../../core/base/index.ts'
import { type Call, ownCall, ownCaller } from '../../../core/rpc/calls.ts'
import type { CloneProblem, QueueAccess, QueueLocation } from '../registry/queue-access.ts'
import type { ErasureSteps, StepInput, StepName, StepOutput } from './erasure-steps.ts'

const STEP_MS = 30_000
export const NEEDS_NODE = 'it is not in this database, so only a node can erase from it'

export class ClusterQueues {
  /** Why data may be left, by the name of the queue. */
  readonly problems = new Map<string, string>()
  all: readonly QueueLocation[] = []
  readonly #failed = new Set<string>()
  readonly #env: Env
  readonly #access: QueueAccess
  readonly #steps: ErasureSteps
  readonly #signal: AbortSignal
  #clones: readonly CloneProblem[] | undefined

  constructor(env: Env, access: QueueAccess, steps: ErasureSteps, signal: AbortSignal) {
    this.#env = env
    this.#access = access
    this.#steps = steps
    this.#signal = signal
  }

  /** Finds the queues anew, because a cleanup may have created one. */
  async refresh(): Promise<void> {
    this.all = await this.#access.allQueues(this.#call())
    // A node that is stopping lists no queues, which must not pass for success.
    this.#signal.throwIfAborted()
  }

  /** Returns the queues of one name. Before a merge, there may be several. */
  async named(name: string): Promise<QueueLocation[]> {
    if (!this.all.some((one) => one.name === name)) await this.refresh()
    return this.all.filter((one) => one.name === name)
  }

  /** Returns the names of the queues, as far as they are known, that this node does not serve. */
  ofOtherNodes(): string[] {
    const { node_id: here } = this.#access.here()
    const own = new Set(this.all.flatMap(({ name, node }) => (node === here ? name : [])))
    const foreign = [...this.problems.keys()].filter((name) => !own.has(name))
    return [
      ...new Set([
        ...this.all.flatMap(({ name, node }) => (node === here ? [] : name)),
        ...foreign,
      ]),
    ]
  }

  /**
   * The clone of a deleted queue is in no list of queues, but still has its data. This rejects if a
   * node has not answered, unless the attempt is incomplete anyway.
   */
  async noteClones(isAffected: (name: string) => boolean): Promise<void> {
    const clones = await this.#access.ownerlessClones()
    for (const { name, problem } of clones)
      if (name !== undefined && isAffected(name)) this.problems.set(name, problem)
    const unanswered = clones.find(({ name }) => name === undefined)
    if (unanswered !== undefined && this.problems.size === 0) throw new Error(unanswered.problem)
  }

  /** Like {@link noteClones}, for one name. It asks the nodes only once in an attempt. */
  async noteCloneOf(queue: string): Promise<void> {
    this.#clones ??= await this.#access.ownerlessClones()
    const clone = this.#clones.find(({ name }) => name === undefined || name === queue)
    if (clone !== undefined) this.problems.set(queue, clone.problem)
  }

  hasFailed({ name, node }: QueueLocation): boolean {
    return this.#failed.has(`${node} ${name}`)
  }

  /** Resolves with undefined if the queue has failed. */
  async ask<Name extends StepName>(
    queue: QueueLocation,
    step: Name,
    input: StepInput<Name>,
  ): Promise<StepOutput<Name> | undefined> {
    this.#signal.throwIfAborted()
    if (this.hasFailed(queue)) return undefined
    try {
      return (await queue.ask(this.#call(), { step, input }, (own) =>
        this.#steps.run(own, step, input),
      )) as StepOutput<Name>
    } catch (error) {
      this.#failed.add(`${queue.node} ${queue.name}`)
      this.problems.set(queue.name, describeThrown(error).message)
      return undefined
    }
  }

  #call(): Call {
    return ownCall(this.#env, ownCaller(this.#access.clusterId), 'queue_erase_step', STEP_MS)
  }
}
