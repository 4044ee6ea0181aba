/** Counts the work that a purge or a deletion of a queue removes, and names it for an operator. */
import { counted } from '../../../core/base/index.ts'
import { workflowOfQueue } from '../../../core/wire/index.ts'
import { EVENTS_QUEUE, JOB_RELAY_PREFIX } from '../../wire/index.ts'
import { readTally } from '../events/tallies.ts'
import type { JobStore } from '../front/jobs/job-store.ts'
import type { Queue } from '../front/queue.ts'
import { LATEST } from '../jobs/job-inspection.ts'

export interface RemovedWork {
  /** Such as `3 open runs`, or `2 messages and 1 blocked job`. */
  readonly text: string
  /** Whether the text counts exactly one thing. */
  readonly isOne: boolean
}

const ALL_JOBS = { before: LATEST, sinceMs: 0, max: 10_000_000 }
/** Each debounce or batch costs a read. Further ones count as one event each. */
const COLLECTORS_READ_MAX = 1_000

/** Returns what one message of a queue is to its users. */
export function nounOf(queue: string): string {
  if (queue === EVENTS_QUEUE) return 'pending event'
  return workflowOfQueue(queue) === undefined ? 'message' : 'open run'
}

/** Resolves with a sentence such as `4 messages of mails are deleted`. */
export async function purgePreview(queue: Queue): Promise<string> {
  const { isOne, text } = await removedWork(queue, { withInFlight: false })
  const sentence = `${text} of ${queue.name} ${isOne ? 'is' : 'are'} deleted`
  if (queue.name === EVENTS_QUEUE) return `${sentence}. No workflow gets a deleted event`
  if (workflowOfQueue(queue.name) === undefined) return sentence
  return `${sentence}. A deleted run does not clean up, and cannot be retried`
}

export async function deletionPreview(queue: Queue): Promise<string> {
  return `${queue.name} is deleted with ${await contentsOf(queue)}`
}

/** Names all that the deletion of a queue removes. */
export async function contentsOf(queue: Queue): Promise<string> {
  const { text } = await removedWork(queue, { withInFlight: true })
  const dead = counted(queue.statistics().dead_letters, 'dead letter')
  const { outcomes_kept: ended } = queue.jobs.summary()
  return ended === 0 ? `${text} and ${dead}` : `${text}, ${dead} and ${counted(ended, 'ended job')}`
}

/** Rejects with `StorageError` if the storage fails. */
export async function removedWork(
  queue: Queue,
  { withInFlight }: { readonly withInFlight: boolean },
): Promise<RemovedWork> {
  const { jobs, name } = queue
  await queue.shared?.refresh()
  const { current_in_flight_count: inFlight, current_queue_size: waiting } = queue.statistics()
  const { blocked, suspended } = jobs.summary()
  const messages = waiting + suspended + (withInFlight ? inFlight : 0)
  const noun = nounOf(name)
  if (name === EVENTS_QUEUE) return countEvents(jobs, messages + blocked)
  if (workflowOfQueue(name) !== undefined) {
    const runs = Math.max(0, messages + blocked - (await countRelays(jobs, withInFlight)))
    return { text: counted(runs, noun), isOne: runs === 1 }
  }
  const ofBlocked = blocked === 0 ? '' : ` and ${counted(blocked, 'blocked job')}`
  return { text: counted(messages, noun) + ofBlocked, isOne: messages === 1 && blocked === 0 }
}

/** A debounce or a batch is one suspended job, however many events it has collected. */
async function countEvents(jobs: JobStore, openJobs: number): Promise<RemovedWork> {
  const found = await jobs.scan({ ...ALL_JOBS, states: ['suspended'], max: COLLECTORS_READ_MAX })
  let events = openJobs
  for (const { id } of found) events += Math.max(0, (await readTally(jobs, id)).count - 1)
  const bound = found.length === COLLECTORS_READ_MAX ? 'at least ' : ''
  return { text: bound + counted(events, nounOf(EVENTS_QUEUE)), isOne: events === 1 }
}

/** A relay brings the outcome of another job to a run. It is in the run's queue, but is no run. */
async function countRelays(jobs: JobStore, withInFlight: boolean): Promise<number> {
  const states = ['blocked', 'queued']
  const relays = await jobs.scan({ ...ALL_JOBS, idPrefix: JOB_RELAY_PREFIX, states })
  return relays.filter(({ state }) => withInFlight || state !== 'running').length
}
