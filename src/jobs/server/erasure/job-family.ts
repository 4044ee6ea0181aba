/** Some jobs with all their descendants, as an erasure has found them so far. */
import { workflowOfQueue } from '../../../core/wire/index.ts'
import { type JobReference, referenceText } from '../../wire/index.ts'
import type { NodeJobs } from '../jobs/node-jobs.ts'
import type { QueueLocation } from '../registry/queue-access.ts'
import { type ClusterQueues, NEEDS_NODE } from './cluster-queues.ts'
import type { ErasureHost } from './erasure-host.ts'
import { type Candidate, distinct, type InspectedJob, keyOfCandidate } from './inspect-job.ts'

export interface FamilyMember extends InspectedJob {
  readonly candidate: Candidate
  readonly queue: QueueLocation
  readonly key: string
}

const ASKED_AT_ONCE = 100

export function batchesOf<T>(all: readonly T[]): T[][] {
  return [...Map.groupBy(all, (_, at) => Math.floor(at / ASKED_AT_ONCE)).values()]
}

export class JobFamily {
  readonly #queues: ClusterQueues
  readonly #jobs: Pick<NodeJobs, 'isInOtherCluster'>
  readonly #host: ErasureHost
  readonly #members = new Map<string, FamilyMember>()
  /** The candidates that have met their conditions. Only these tie a job to its ancestor. */
  readonly #proven = new Set<string>()
  /** The `beganMs` of the runs whose forks are refused, by their keys. */
  readonly #fenced = new Map<string, number>()

  constructor(queues: ClusterQueues, jobs: Pick<NodeJobs, 'isInOtherCluster'>, host: ErasureHost) {
    this.#host = host
    this.#queues = queues
    this.#jobs = jobs
  }

  /** The members in the queues that have not failed. */
  get members(): FamilyMember[] {
    return [...this.#members.values()].filter(({ queue }) => !this.#queues.hasFailed(queue))
  }

  /**
   * Reads these jobs again, and adds their descendants.
   * @param options.fences Keeps further descendants from being submitted, and reads all known ones.
   */
  async explore(first: readonly Candidate[], { fences = false } = {}): Promise<void> {
    const seen = new Set<string>()
    for (let next = distinct(first); next.length > 0;) {
      for (const one of next) seen.add(keyOfCandidate(one))
      const found: FamilyMember[] = []
      for (const [name, all] of Map.groupBy(next, ({ queue_name }) => queue_name))
        for (const candidates of batchesOf(all))
          found.push(...(await this.#inspect(name, { candidates, fences })))
      next = distinct(found.flatMap(({ descendants }) => descendants)).filter((one) => {
        const key = keyOfCandidate(one)
        return !seen.has(key) && (fences || !this.#proven.has(key))
      })
    }
  }

  /** Returns the runs whose forks are not refused yet. */
  forkable(): FamilyMember[] {
    return this.members.filter(
      ({ beganMs, key, queue }) =>
        workflowOfQueue(queue.name) !== undefined && this.#fenced.get(key) !== beganMs,
    )
  }

  noteFenced(runs: readonly FamilyMember[]): void {
    for (const { beganMs, key } of runs) this.#fenced.set(key, beganMs)
  }

  /**
   * Returns the open jobs that no open run has started. A run cancels its own children, and may
   * need new ones for its cleanup.
   */
  topmostOpen(): FamilyMember[] {
    const open = this.members.filter(({ stage }) => stage === 'open')
    const children = new Set(
      open.flatMap((one) =>
        this.#childrenOf(one)
          .filter(({ relay }) => relay)
          .map(referenceText),
      ),
    )
    return open.filter(({ candidate }) => !children.has(referenceText(candidate)))
  }

  /**
   * Yields the members in layers, descendants first, so that all that is left can be found after a
   * crash. For the same reason, it leaves out a run with a descendant in a queue that has failed.
   */
  *leavesFirst(): Generator<FamilyMember[]> {
    const hasProblem = ({ queue_name }: JobReference) => this.#queues.problems.has(queue_name)
    for (const left = new Set(this.members); ;) {
      const kept = new Set([...left].map(({ candidate }) => referenceText(candidate)))
      const leaves = [...left].filter(
        (one) =>
          !one.descendants.some(hasProblem) &&
          !this.#childrenOf(one).some((child) => kept.has(referenceText(child))),
      )
      if (leaves.length === 0) {
        // Ids that are used again can make two runs the descendants of each other.
        if (this.#queues.problems.size === 0) yield [...left]
        return
      }
      yield leaves
      for (const one of leaves) left.delete(one)
    }
  }

  #childrenOf({ descendants }: FamilyMember): Candidate[] {
    return descendants.filter((one) => this.#proven.has(keyOfCandidate(one)))
  }

  async #inspect(
    name: string,
    input: { candidates: Candidate[]; fences: boolean },
  ): Promise<FamilyMember[]> {
    const queues = await this.#queues.named(name)
    const ids = input.candidates.map(({ job_id }) => job_id)
    // The problem keeps the ancestors, without which these jobs could not be found after a merge.
    if (queues.length === 0) await this.#queues.noteCloneOf(name)
    if (queues.length === 0 && (await this.#jobs.isInOtherCluster(name, ids)))
      this.#queues.problems.set(
        name,
        `it belongs to another cluster; erase its jobs there, such as ${ids[0]}`,
      )
    if (queues.length === 0 && (await this.#host.mayMissQueues()))
      this.#queues.problems.set(name, NEEDS_NODE)
    const found: FamilyMember[] = []
    for (const queue of queues) {
      const answers = (await this.#queues.ask(queue, 'inspect', input)) ?? []
      for (const [at, job] of answers.entries())
        found.push(...this.#note(queue, input.candidates[at] as Candidate, job))
    }
    return found
  }

  /**
   * A member that has been pruned or replaced meanwhile stays, because only it names its
   * descendants. It keeps its `beganMs`, so the later steps leave its successor alone.
   */
  #note(queue: QueueLocation, candidate: Candidate, job: InspectedJob | null): FamilyMember[] {
    const key = `${queue.node} ${referenceText(candidate)}`
    const known = this.#members.get(key)
    // A later job with the id belongs to the family only if more than its id says so.
    const isByIdAlone = !(candidate.tags || candidate.relay || candidate.original)
    const isReplaced = isByIdAlone && job && known && job.beganMs > known.beganMs
    const isGone =
      (job === null || isReplaced) &&
      known &&
      keyOfCandidate(known.candidate) === keyOfCandidate(candidate)
    const now = isGone ? { ...known, stage: 'ended' as const } : job
    if (now === null) return []
    const descendants = distinct([...(known?.descendants ?? []), ...now.descendants])
    const member = { ...now, descendants, candidate, queue, key }
    this.#members.set(key, member)
    this.#proven.add(keyOfCandidate(candidate))
    return [member]
  }
}
