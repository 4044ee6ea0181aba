/** Runs the judge of workers in a node that shares their database. */
import type { Cancel, Env } from '../../../core/base/index.ts'
import type { NodeStorage } from '../../../core/storage/index.ts'
import { type Finding, findingKey } from '../../../core/telemetry/index.ts'
import { errorLine, SEVERITIES, type WorkerRow } from '../../../core/wire/index.ts'
import type { QueueApi } from '../../../jobs/server/index.ts'
import type { NodeProblems } from '../../diagnosis/index.ts'
import type { EvidenceKeeper } from '../evidence/evidence-keeper.ts'
import type { Place } from './about-worker.ts'
import { OwnFindings } from './own-findings.ts'
import { calledInTime, withoutWaitsForCalls, withWorkerAsCause } from './waits-for-calls.ts'
import { WorkerJudge } from './worker-judge.ts'
import { mayHaveWorkers, type WorkerSource, workerSourceOf } from './worker-source.ts'

export interface WatchedWorkersDeps {
  readonly env: Pick<Env, 'clock' | 'log' | 'timers'>
  readonly problems: Pick<NodeProblems, 'examineNow' | 'reportsOfOthers' | 'marked'>
  readonly keeper: Pick<EvidenceKeeper, 'store'>
  /** Whether this node has a channel to which it sends its problems. */
  readonly sendsProblems: boolean
  replicas(): { readonly hasOtherKeeper: boolean; readonly keeperKnown: Promise<void> } | undefined
  queues(): Pick<QueueApi, 'noteCalledWorkers'> | undefined
}

const PAUSE_MS = 5_000
/** While no worker has stored anything, the node looks this seldom. */
const UNUSED_PAUSE_MS = 30_000

export class WatchedWorkers {
  readonly #deps: WatchedWorkersDeps
  readonly #judge: WorkerJudge
  readonly #own: OwnFindings
  readonly #clusterId: string
  #found: readonly Finding[] = []
  /** Those of the found ones that this node reports. */
  #findings: readonly Finding[] = []
  #called: readonly WorkerRow[] = []
  #cancel: Cancel | undefined
  #mayWrite = false
  #isStopped = false

  constructor(deps: WatchedWorkersDeps, place: Place) {
    this.#deps = deps
    this.#clusterId = place.clusterId
    this.#judge = new WorkerJudge(deps.env, place)
    this.#own = new OwnFindings({
      // A passive node has no links, so it must show what it has found itself.
      hasOwner: () => this.#mayWrite && deps.replicas()?.hasOtherKeeper === true,
      reports: (finding) =>
        deps.problems.reportsOfOthers(finding).some((one) => !(one.isUnsent && deps.sendsProblems)),
    })
  }

  /** While it has any, this node must know which other nodes report the same. */
  get hasFindings(): boolean {
    return this.#found.length > 0
  }

  rows(): WorkerRow[] {
    return this.#judge.workers
  }

  /** Adds the findings about workers to those of the node. */
  addTo(own: readonly Finding[]): readonly Finding[] {
    if (this.#judge.isIdle) return own
    const unexcused = withoutWaitsForCalls(own, this.#called)
    const all = [
      ...unexcused.map((one) => withWorkerAsCause(one, this.#clusterId)),
      ...this.#findings,
    ]
    // If the node and the judge report the same fault, the more severe finding is kept. On a tie,
    // the node's is kept, because it has more detail.
    return [...Map.groupBy(all, findingKey).values()].map((same) =>
      same.reduce((best, one) => (mildnessOf(one) < mildnessOf(best) ? one : best)),
    )
  }

  /** Resolves after the first reading. It never rejects. */
  async start(storage: NodeStorage | undefined): Promise<void> {
    if (!mayHaveWorkers(storage)) return
    this.#mayWrite = !storage.passive
    await this.#look(workerSourceOf(storage))
    const replicas = this.#deps.replicas()
    if (replicas?.hasOtherKeeper) void replicas.keeperKnown.then(() => this.#reportOwn())
  }

  stop(): void {
    this.#isStopped = true
    this.#cancel?.()
  }

  #reportOwn(): void {
    const { env, problems, sendsProblems } = this.#deps
    const hadFindings = this.#findings.length > 0
    const own = this.#own.among(this.#found, env.clock.wall())
    this.#findings = sendsProblems ? own : own.map((one) => ({ ...one, isUnsent: true }))
    if (!this.#isStopped && (hadFindings || own.length > 0)) problems.examineNow()
  }

  async #look(source: WorkerSource): Promise<void> {
    const { env, keeper, problems } = this.#deps
    const judge = this.#judge
    try {
      judge.acceptAcknowledged((finding) => problems.marked(finding))
      this.#found = await judge.refresh(source)
      this.#called = calledInTime(judge.workers)
      this.#deps.queues()?.noteCalledWorkers(new Set(this.#called.flatMap(({ queues }) => queues)))
      this.#reportOwn()
      if (this.#mayWrite && keeper.store !== undefined) await judge.storeTraceCopies(keeper.store)
    } catch (error) {
      // A database that fails is a problem of its own.
      env.log.scope('core.persistence').debug(`the workers were not judged: ${errorLine(error)}`)
    }
    if (this.#isStopped) return
    const pauseMs = judge.isIdle ? UNUSED_PAUSE_MS : PAUSE_MS
    this.#cancel = env.timers.after(pauseMs, () => void this.#look(source))
  }
}

function mildnessOf({ severity }: Finding): number {
  return SEVERITIES.indexOf(severity)
}
