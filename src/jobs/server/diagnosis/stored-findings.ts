/** Applies the doctor's rules for queues to what the database alone knows of them. */
import type { LogScope } from '../../../core/base/index.ts'
import { errorFormsOf, type Finding } from '../../../core/telemetry/index.ts'
import { ciphertextIn, PASSIVE_NODE_ID } from '../../../core/wire/index.ts'
import type { PostgresQueueDeaths } from '../../storage/index.ts'
import type { DeadLetter } from '../../wire/index.ts'
import { QUEUES_PRESETS, storedConfig } from '../front/config.ts'
import { causeCounts } from '../front/counts/error-counts.ts'
import type { QueueFacts } from '../front/counts/fact-types.ts'
import { errorOf } from '../front/dead-letters.ts'
import { queueRules } from './doctor-rules.ts'

type Death = Pick<DeadLetter, 'detail' | 'reason'> & { readonly agoSeconds: number }

/** Times are Unix seconds. */
interface Reading {
  readonly log: LogScope
  readonly now: number
  /** Earlier dead letters do not count as recent. */
  readonly since: number
}

const ERRORS_MAX = 5

/** The queue counts as attended, because its row says nothing about its consumers. */
export function storedFacts(queue: PostgresQueueDeaths, { log, now, since }: Reading): QueueFacts {
  const { name } = queue
  const config = storedConfig(name, JSON.parse(queue.config), QUEUES_PRESETS.standard.queue, noop)
  const errors = causeCounts()
  for (const death of JSON.parse(queue.deaths) as Death[]) {
    const [error, at] = [errorOf(death), now - death.agoSeconds]
    const readable = error.slice(0, error.length - (ciphertextIn(error)?.length ?? 0)).trimEnd()
    if (at > since) errors.add(errorFormsOf(log).text(readable), at)
  }
  return {
    name,
    shared_id: queue.id,
    waiting: queue.waiting,
    waiting_max: config.max_size,
    in_flight: queue.inFlight,
    dead_letters: queue.dead,
    paused: queue.isPaused,
    consumers: 0,
    idle_seconds: 0,
    refused: 0,
    deaths: errors
      .list()
      .slice(0, ERRORS_MAX)
      .map(({ count, error, lastAt }) => ({ reason: error, count, last_at: lastAt })),
  }
}

/** Returns the warnings and critical findings. All deaths in the facts count as recent. */
export function queueFindings(
  queue: QueueFacts,
  by: { readonly clusterId: string; readonly nodeId: string; readonly now: number },
): Finding[] {
  const database = { node_id: PASSIVE_NODE_ID, cluster_id: by.clusterId, wall_clock: by.now }
  const exam = { nodes: [{ ...database, queues: [queue] }], isRecent: () => true }
  return queueRules
    .flatMap((one) => one.examine(exam))
    .filter(({ severity }) => severity !== 'info')
    .map((finding) => ({
      ...finding,
      node: by.nodeId,
      nodes: [],
      subjects: finding.subjects.filter(({ kind }) => kind !== 'node'),
    }))
}

function noop(): void {}
