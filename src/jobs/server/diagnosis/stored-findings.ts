/** Applies the doctor's rules for queues to what the database alone knows of them. */
import type { LogScope } from '../../../core/base/index.ts'
import { errorFormsOf, type Finding, keptError } from '../../../core/telemetry/index.ts'
import { ciphertextIn } from '../../../core/wire/index.ts'
import type { PostgresQueueDeaths } from '../../storage/index.ts'
import { type DeadLetter, NO_TRIGGERS } from '../../wire/index.ts'
import { QUEUES_PRESETS, storedConfig } from '../front/config.ts'
import type { QueueFacts } from '../front/counts/fact-types.ts'
import { errorOf } from '../front/dead-letters.ts'
import { type QueueReporter, queueRules } from './doctor-rules.ts'

type Death = Pick<DeadLetter, 'detail' | 'reason'> & { readonly agoSeconds: number }

const ERRORS_MAX = 5
const ERROR_CHARACTERS_MAX = 200

/** The queue counts as attended, because its row says nothing about its consumers. */
export function storedFacts(queue: PostgresQueueDeaths, now: number, log: LogScope): QueueFacts {
  const { name } = queue
  const config = storedConfig(
    name,
    JSON.parse(queue.config),
    QUEUES_PRESETS.standard.queue,
    () => {},
  )
  const byError = Map.groupBy(JSON.parse(queue.deaths) as Death[], (death) => {
    const error = errorOf(death)
    const readable = error.slice(0, error.length - (ciphertextIn(error)?.length ?? 0)).trimEnd()
    return keptError(errorFormsOf(log), readable, ERROR_CHARACTERS_MAX)
  })
  return {
    name,
    shared_id: queue.id,
    waiting: queue.waiting,
    waiting_max: config.max_size,
    delayed: queue.delayed,
    in_flight: queue.inFlight,
    dead_letters: queue.dead,
    paused: queue.isPaused,
    has_triggers: (config.triggers ?? NO_TRIGGERS) !== NO_TRIGGERS,
    consumers: 0,
    idle_seconds: 0,
    refused: 0,
    deaths: [...byError]
      .map(([reason, deaths]) => ({
        reason,
        count: deaths.length,
        last_at: now - Math.min(...deaths.map(({ agoSeconds }) => agoSeconds)),
      }))
      .sort((a, b) => b.count - a.count)
      .slice(0, ERRORS_MAX),
  }
}

/** All deaths in the facts count as recent. */
export function queueFindings(by: QueueReporter): Finding[] {
  return queueRules.flatMap((one) => one.examine({ nodes: [by], isRecent: () => true }))
}
