/** Stores the kept traces of one session of a worker, in the buckets that nodes use too. */
import type { Cancel, Env, TokenBucket } from '../../../core/base/index.ts'
import type { NodeStorage } from '../../../core/storage/index.ts'
import type { TraceExamples } from '../../../core/telemetry/index.ts'
import { BucketStore } from '../evidence/bucket-store.ts'
import { BucketWriter } from '../evidence/bucket-writer.ts'
import { EvidenceRecorder } from '../evidence/evidence-recorder.ts'

export interface WorkerEvidenceDeps {
  readonly env: Env
  readonly storage: NodeStorage
  readonly examples: TraceExamples
  readonly name: string
  /** They outlast the session, so that frequent calls do not each store their samples. */
  readonly budgets: Map<string, TokenBucket> | undefined
}

const SWEEP_SECONDS = 6 * 3_600
const FIRST_NO_MAX = 2 ** 50

export class WorkerEvidence {
  readonly #env: Env
  readonly #store: BucketStore
  readonly #writer: BucketWriter
  readonly #recorder: EvidenceRecorder
  readonly #stopObserving: Cancel

  constructor({ budgets, env, examples, name, storage }: WorkerEvidenceDeps) {
    const since = env.clock.wall()
    // All instances of a worker are one source, so their entries must not have the same numbers.
    const source = { instance_id: `worker ${name}`, node_id: name, name, since, is_worker: true }
    const firstNo = 1 + Math.floor(env.random.next() * FIRST_NO_MAX)
    this.#env = env
    this.#store = new BucketStore(storage, env.clock)
    const writer = new BucketWriter(env, this.#store)
    const recorder = new EvidenceRecorder({ env, source, examples, writer, budgets, firstNo })
    this.#writer = writer
    this.#recorder = recorder
    this.#stopObserving = examples.observe((span, kind, isWhole) =>
      recorder.addSpan(span, kind, isWhole),
    )
  }

  /**
   * Lets the first call in every six hours remove what has expired. It never rejects.
   * @param calledAt When any worker was last called before, in Unix seconds.
   */
  async sweepIfDue(calledAt: number | undefined): Promise<void> {
    const roundOf = (at: number) => Math.floor(at / SWEEP_SECONDS)
    if (calledAt === undefined || roundOf(calledAt) >= roundOf(this.#env.clock.wall())) return
    this.#writer.add(await this.#store.expired().catch(() => []))
  }

  /** Never rejects. */
  async close(): Promise<void> {
    this.#stopObserving()
    this.#recorder.flush()
    await this.#writer.drain()
  }
}
