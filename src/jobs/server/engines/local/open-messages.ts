/** Groups the unfinished messages and jobs of a local queue by their state. */

import { workflowOfQueue } from '../../../../core/wire/index.ts'
import { JOB_RELAY_PREFIX } from '../../../wire/index.ts'
import {
  countIn,
  filledUpTo,
  type OpenGroup,
  withUnexamined,
} from '../../front/counts/open-groups.ts'
import { causeInColumns } from '../../front/jobs/run-waits.ts'
import { orderKeyIn } from '../../front/key-options.ts'
import type { StoredMessage } from '../../front/stored-message.ts'
import type { LocalQueueState } from './local-queue-state.ts'
import type { PendingMessages } from './pending-messages.ts'
import type { Backlog } from './storage/backlog.ts'

const EXAMINED_MAX = 5_000

export async function groupOpenMessages(
  state: LocalQueueState,
  pending: PendingMessages,
  backlog: Backlog | undefined,
): Promise<OpenGroup[]> {
  const [storedDelayed = 0, suspended] = await Promise.all([
    backlog?.countDelayed(),
    groupSuspended(state),
  ])
  const readyState = state.limits.isRateLimited ? 'rate_limited' : 'ready'
  const nowMs = state.env.clock.monotonic()
  const [inFlight, delayed, waiting] = [new Groups(), new Groups(), new Groups()]
  for (const stored of state.messages[Symbol.iterator]().take(EXAMINED_MAX)) {
    const { attempt, deliveredMs, message, place, sentMs } = stored
    const id = message.message_id
    if (place === 'in_flight') inFlight.add('in_flight', id, nowMs - deliveredMs)
    else if (place === 'delayed' && attempt === 0) delayed.add('delayed', id, nowMs - sentMs)
    else if (place === 'delayed') delayed.add('retrying', id, nowMs - dueMs(stored))
    else if (attempt > 0) waiting.add('retrying', id, nowMs - dueMs(stored))
    else if (!pending.isBehindKey(stored)) waiting.add(readyState, id, nowMs - dueMs(stored))
    else waiting.add('behind_key', id, nowMs - dueMs(stored), orderKeyIn(message.options))
  }
  const storedReady = Math.max(0, (backlog?.size ?? 0) - storedDelayed)
  return [
    ...filledUpTo(state.limits.inFlight, inFlight.list(), 'in_flight'),
    ...filledUpTo(pending.delayed, delayed.list(), 'delayed'),
    ...filledUpTo(pending.size - pending.delayed + storedReady, waiting.list(), readyState),
    { state: 'delayed', count: storedDelayed },
    ...groupBlocked(state),
    ...suspended,
  ]
}

function dueMs({ message, sentMs }: StoredMessage): number {
  return sentMs + 1000 * message.options.delay_seconds
}

function groupBlocked({ jobs, name }: LocalQueueState): OpenGroup[] {
  const groups = new Groups()
  const nowMs = jobs.nowMs()
  for (const { id, sinceMs, wakeMs } of jobs.blocked.values().take(EXAMINED_MAX)) {
    // A job that resumes is blocked until its message is in the queue.
    if (wakeMs === 0) groups.add('ready', id, 0)
    else if (!id.startsWith(JOB_RELAY_PREFIX)) groups.add('blocked', id, nowMs - sinceMs)
  }
  const mayHaveRelays = workflowOfQueue(name) !== undefined
  return filledUpTo(mayHaveRelays ? 0 : jobs.blocked.size, groups.list(), 'blocked')
}

async function groupSuspended({ jobs, journal, name }: LocalQueueState): Promise<OpenGroup[]> {
  if (jobs.suspended === 0) return []
  await journal?.settled()
  const found = await jobs.archive.table.groupSuspended(name, EXAMINED_MAX / 2)
  const groups = found.map((group): OpenGroup => {
    const { count, id, sinceMs } = group
    const wait = causeInColumns(group)
    const oldestMs = Math.max(0, jobs.nowMs() - sinceMs)
    return { state: 'suspended', count, id, oldestMs, reason: wait?.reason, wait }
  })
  return countIn(groups) < EXAMINED_MAX ? groups : withUnexamined(jobs.suspended, groups)
}

class Groups {
  readonly #byState = new Map<OpenGroup['state'], { count: number; id: string; oldestMs: number }>()
  readonly #byKey = new Map<string, number>()

  add(state: OpenGroup['state'], id: string, waitedMs: number, key?: string): void {
    const group = this.#byState.get(state) ?? { count: 0, id, oldestMs: 0 }
    group.count++
    if (waitedMs > group.oldestMs) Object.assign(group, { id, oldestMs: waitedMs })
    this.#byState.set(state, group)
    if (key !== undefined) this.#byKey.set(key, (this.#byKey.get(key) ?? 0) + 1)
  }

  list(): OpenGroup[] {
    const [key] = [...this.#byKey].sort(([, a], [, b]) => b - a)[0] ?? []
    return [...this.#byState].map(([state, group]) => ({
      ...group,
      state,
      ...(state === 'behind_key' && { key }),
    }))
  }
}
