/**
 * A node's part of the wait-for graph. An *activity* is something that has begun and not ended,
 * such as a request, a step or a transaction. It waits for some things and holds others, and both
 * are named by ids that are the same on every node. These records travel between nodes, but only
 * the chains that are made from them are stored.
 */
import { type FactsOf, factsOf } from '../doctor/facts/facts-shape.ts'

const { flag, listOf, number, optional, record, text } = factsOf

const wait = record({
  /** The id of the awaited thing. It is absent if nothing can hold that, as with a signal. */
  on: optional(text),
  kind: text,
  /** The name under which the awaited thing is measured, such as its host. */
  name: text,
  /** The machine or process, if the name means something else in each, as `localhost` does. */
  place: optional(text),
  /** Words that fit after "waits for". Waits with the same words are followed together. */
  text,
  ms: number,
  /** Words that introduce the holders, if they compete with the waiter instead of serving it. */
  held_by: optional(text),
  /** It is set if the source knows whether this is a fault, however long it has lasted. */
  is_fault: optional(flag),
  /** What to do if the chain ends at this wait. */
  remedy: optional(text),
  /** What to do if the holders are meant to take so long, in words that fit after a comma. */
  if_normal: optional(text),
})
export type OpenWait = FactsOf<typeof wait>

const activity = record({
  /** A kind of measured work, or else any other word. */
  kind: text,
  name: text,
  /** The service of a route. */
  service: optional(text),
  ms: number,
  waits: listOf(wait),
  holds: listOf(record({ id: text, ms: number })),
  /**
   * It is set if the activity is seen from outside, as a session is by its database. If other
   * activities hold this id, they take its place and inherit its waits.
   */
  id: optional(text),
  /** The number of similar activities that it stands for, if that is more than one. */
  count: optional(number),
  /** The job or message that it is, or that it runs. */
  job: optional(record({ queue: text, id: text })),
  /** The level that counts it, such as the label `reason` of open runs. */
  reason: optional(text),
  /** Whether the request has ended, although its code still holds or awaits something. */
  has_ended: optional(flag),
  /** Names an activity that is not measured work. */
  text: optional(text),
  /** Says what it does if it waits for nothing, in words that fit after "has been". */
  state: optional(text),
  /** What to do if the chain ends at this activity. */
  remedy: optional(text),
})
export type Activity = FactsOf<typeof activity>

export const waitFacts = record({
  activities: listOf(activity),
  /** Each says that one thing is held by whatever holds another, as a forwarded call is. */
  relays: listOf(record({ id: text, to: text })),
  /** Whether a source has failed or has run out of time. */
  is_partial: flag,
})
export type WaitFacts = FactsOf<typeof waitFacts>

export interface WaitQuestion {
  /** Whether to read the database that the nodes share. Only one of them needs to. */
  readonly with_shared: boolean
  /** If it is set, the question is only about these ids, whose holders are still unknown. */
  readonly wanted?: readonly string[] | undefined
}

/** The ids that several sources must agree on. */
export const waitIds = {
  call: (requestId: string) => `call ${requestId}`,
  /** No id of a job has a space. */
  job: (queue: string, id: string) => `job ${id} ${queue}`,
  consumers: (queue: string) => `consumers ${queue}`,
  /** A few of the suspended jobs of a queue, of all ages. */
  sample: (queue: string) => `sample ${queue}`,
  lock: (name: string) => `lock ${name}`,
  /** A session of the nodes' database, or of the application's database on this server. */
  session: (pid: number, server?: string) => `session ${pid}${server ? ` ${server}` : ''}`,
  /** The blocked statements of that database that began in one quarter of a second. */
  statements: (beganAt: number, server?: string) =>
    `statements ${Math.floor(4 * beganAt)}${server ? ` ${server}` : ''}`,
} as const

/** Reverses `waitIds.job`. */
export function jobOfWaitId(waitId: string): Activity['job'] {
  const [kind, id = '', ...queue] = waitId.split(' ')
  return kind === 'job' ? { queue: queue.join(' '), id } : undefined
}
