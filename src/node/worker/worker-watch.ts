/**
 * Watches the workers where no node does. The scheduler's call sends their alerts, and an uptime
 * monitor asks for their health. It is kept between calls, and holds no connection or timer.
 */
import type { Env } from '../../core/base/index.ts'
import { intactEntries } from '../../core/storage/index.ts'
import type { NotifierConfig } from '../../core/telemetry/index.ts'
import type { Problem, Silence } from '../../core/wire/index.ts'
import type { PostgresQueueStorage } from '../../jobs/storage/index.ts'
import {
  createAlertBackends,
  ProblemBook,
  RoundNotifier,
  readProblemId,
  silenceOf,
} from '../../observe/diagnosis/index.ts'
import { SILENCES_NAMESPACE } from '../../observe/silences/index.ts'
import { PROBLEMS_NAMESPACE } from '../diagnosis/index.ts'
import { BucketStore } from '../management/evidence/bucket-store.ts'
import { WorkerJudge } from '../management/workers/worker-judge.ts'
import { workerSourceOf } from '../management/workers/worker-source.ts'
import type { WorkHealth, WorkProblem } from './api.ts'

export interface WorkerWatchOptions {
  readonly clusterId: string
  readonly name: string
  readonly application: string
  readonly alerting: NotifierConfig | undefined
}

export class WorkerWatch {
  readonly #env: Env
  readonly #name: string
  readonly #judge: WorkerJudge
  readonly #notifier: RoundNotifier | undefined

  constructor(env: Env, { alerting: config, application, clusterId, name }: WorkerWatchOptions) {
    const backends = createAlertBackends(print)
    this.#env = env
    this.#name = name
    this.#judge = new WorkerJudge(env, { clusterId })
    this.#notifier =
      config && new RoundNotifier({ env, application, backends, config, clusterId, sender: name })
  }

  /**
   * Runs the detectors, and sends the due alerts until a monotonic time. Rejects with
   * `StorageError`.
   */
  async sendAlerts(storage: PostgresQueueStorage, endMs: number): Promise<void> {
    const { clock } = this.#env
    const findings = await this.#judge.refresh(workerSourceOf(storage))
    await this.#notifier?.notify({
      findings,
      pairs: storage.workerAlerts,
      deliverForMs: endMs - clock.monotonic(),
      muted: (problems) => this.#muted(storage, problems),
    })
    await this.#judge.storeTraceCopies(new BucketStore(storage, clock))
  }

  /**
   * It only reads. Rejects with `StorageError`.
   * @param queues They tell this worker from that of another application with the same name.
   */
  async health(storage: PostgresQueueStorage, queues: readonly string[]): Promise<WorkHealth> {
    const book = new ProblemBook(this.#env)
    book.update(await this.#judge.refresh(workerSourceOf(storage)))
    const found = book
      .present()
      .flatMap(({ code, remedy, severity, summary }): WorkProblem[] =>
        severity === 'info' ? [] : [{ code, severity, summary, remedy }],
      )
    const scheduledAt = this.#judge.scheduledAt({ name: this.#name, queues })
    const problems = scheduledAt ? found : [neverScheduled(this.#name), ...found]
    const isFault = ({ code, severity }: WorkProblem) =>
      severity === 'critical' || code === 'scheduler_stopped'
    return {
      isHealthy: !problems.some(isFault),
      scheduledAt: scheduledAt ? new Date(1000 * scheduledAt) : null,
      problems,
    }
  }

  async #muted({ shared }: PostgresQueueStorage, problems: readonly Problem[]): Promise<Problem[]> {
    const now = this.#env.clock.wall()
    const log = this.#env.log.scope('core.persistence')
    const read = async <T>(namespace: string): Promise<T[]> =>
      (await intactEntries<T>(shared.clusterKeys, namespace, 1000 * now, log)).map(
        ({ value }) => value,
      )
    const [silences, stored] = await Promise.all([
      read<Silence>(SILENCES_NAMESPACE),
      read<Problem>(PROBLEMS_NAMESPACE),
    ])
    const running = silences.filter(({ until }) => until > now)
    return problems.filter(
      (problem) =>
        silenceOf(problem, running, () => undefined) !== undefined ||
        stored.some((known) => acknowledges(known, problem, now)),
    )
  }
}

/** Hosts collect the console's output, with the request that has caused it. */
function print(record: string): boolean {
  console.log(record)
  return true
}

/** An acknowledgement ends with its time, with its problem, or when that gets worse. */
function acknowledges(known: Problem, problem: Problem, now: number): boolean {
  const { acknowledged, id, last_at, severity, until } = known
  if (acknowledged === null || (acknowledged.until ?? Number.POSITIVE_INFINITY) <= now) return false
  const isSame = readProblemId(id)?.idPrefix === readProblemId(problem.id)?.idPrefix
  const isWorse = severity !== 'critical' && problem.severity === 'critical'
  return isSame && until === null && problem.since <= last_at && !isWorse
}

function neverScheduled(name: string): WorkProblem {
  return {
    code: 'scheduler_stopped',
    severity: 'critical',
    summary: `No call of a scheduler to worker '${name}' is on record.`,
    remedy:
      "Turn on the host's scheduler, and check its path and its secret. Outside Next.js, its call of work() must pass scheduled: true.",
  }
}
