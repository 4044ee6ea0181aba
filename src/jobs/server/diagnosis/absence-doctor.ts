/**
 * The doctor's rules for durable queues whose node is down, or has come back without its storage.
 */
import { counted } from '../../../core/base/index.ts'
import {
  commands,
  duration,
  type Examination,
  type FactsOf,
  factsOf,
  faults,
  rule,
  subjects,
} from '../../../core/telemetry/index.ts'

const { listOf, number, optional, record, text, time } = factsOf

const absentQueue = record({
  name: text,
  /** The node that has or had the queue. */
  owner: text,
  /**
   * `unreachable`: no other node has a queue of this name. `stranded`: another node has one, but
   * without these messages. `lost`: the owner is back with other storage.
   */
  state: text,
  since: time,
  /** The counts that the owner last announced. */
  counts: optional(
    record({ waiting: number, in_flight: number, blocked: number, dead_letters: number }),
  ),
  /** Jobs of the reporting node that wait for a job of this queue, as `QUEUE/ID`. */
  waiting_jobs: listOf(text),
  /** The queue of the first of those jobs. */
  blocked_queue: optional(text),
})

export const absenceFacts = { absent_queues: optional(listOf(absentQueue)) }
export type AbsentQueue = FactsOf<typeof absentQueue>

export interface AbsenceFacts {
  readonly absent_queues?: readonly AbsentQueue[]
}

interface Absence extends AbsentQueue {
  readonly cluster: string
  readonly seconds: number
  /** The nodes that report it. */
  readonly witnesses: readonly string[]
}

const REPORTED_MAX = 25
const JOBS_NAMED = 5

/** Combines the reports of all nodes into one case for each queue. */
function absences(exam: Examination<AbsenceFacts>, ...states: readonly string[]): Absence[] {
  const reports = exam.nodes.flatMap((by) =>
    (by.absent_queues ?? [])
      .filter(({ state }) => states.includes(state))
      // If the owner answers the doctor, it is not down, but only cut off from the reporting node.
      .filter(({ owner, state }) => state === 'lost' || exam.node(owner) === undefined)
      .map((queue) => ({ by, queue })),
  )
  const byQueue = Map.groupBy(reports, ({ by, queue }) =>
    JSON.stringify([by.cluster_id, queue.name, queue.owner]),
  )
  return [...byQueue.values()].slice(0, REPORTED_MAX).map((same) => {
    const { by, queue } = same.find((one) => one.queue.counts) ?? (same[0] as (typeof same)[0])
    return {
      ...queue,
      cluster: by.cluster_id,
      seconds: Math.max(0, by.wall_clock - queue.since),
      witnesses: same.map((one) => one.by.node_id),
      waiting_jobs: same.flatMap((one) => one.queue.waiting_jobs),
      blocked_queue: same.find((one) => one.queue.blocked_queue)?.queue.blocked_queue,
    }
  })
}

function contentsText({ counts }: Absence): string {
  if (counts === undefined) return 'What it held is not known.'
  const parts = [
    [counts.waiting, counted(counts.waiting, 'waiting message')],
    [counts.in_flight, `${counted(counts.in_flight, 'message')} in flight`],
    [counts.blocked, counted(counts.blocked, 'blocked job')],
    [counts.dead_letters, counted(counts.dead_letters, 'dead letter')],
  ].flatMap(([count, words]) => (count === 0 ? [] : [words]))
  return parts.length === 0
    ? 'It was empty when it last reported.'
    : `It last reported about ${parts.join(', ')}.`
}

/** The summary names the jobs, because only the summary is shown beneath the loss of the node. */
function blockedText({ waiting_jobs: jobs }: Absence): string {
  if (jobs.length === 0) return ''
  const more = jobs.length > JOBS_NAMED ? `, and at least ${jobs.length - JOBS_NAMED} more` : ''
  return ` These jobs wait for it: ${jobs.slice(0, JOBS_NAMED).join(', ')}${more}.`
}

function evidenceOf({ owner, seconds, state, witnesses }: Absence): string[] {
  const fate = state === 'lost' ? 'came back with other storage' : 'was found missing'
  return [`${witnesses[0]}: ${owner} ${fate} ${duration(seconds)} ago`]
}

const about = {
  node: ({ owner }: Absence) => owner,
  subject: ({ name }: Absence) => name,
  place: ({ cluster }: Absence) => cluster,
  subjects: ({ cluster, name }: Absence) => [subjects.queue(cluster, name)],
  since: ({ since }: Absence) => since,
  evidence: evidenceOf,
} as const

export const absenceRules = [
  // The doctor's general rule for this code leaves the queues in `absent_queues` to this rule.
  rule({
    ...about,
    code: 'queue_away',
    find: (exam: Examination<AbsenceFacts>) => absences(exam, 'unreachable'),
    severity: 'critical',
    summary: (one) =>
      `Queue '${one.name}' cannot be reached: no other node has it. ${contentsText(one)}${blockedText(one)}`,
    remedy: ({ blocked_queue: blocked, cluster, owner }) =>
      `Start ${owner} again, or another node with its storage: the messages are there. If that storage is lost, continue with an empty queue by running the command below. Jobs that wait for the lost jobs then fail, and the lost work has to be sent again.${blocked === undefined ? '' : ` To see the jobs that wait, run ${commands.jobList(`${cluster}/${blocked}`, 'blocked')}`}`,
    command: ({ name, witnesses }) => commands.queueForce(name, witnesses[0] ?? ''),
    effects: ({ owner }) => [faults.nodeUnavailable(owner)],
    refutedBy: ({ owner }) => [owner],
  }),
  rule({
    ...about,
    code: 'queue_messages_lost',
    find: (exam: Examination<AbsenceFacts>) => absences(exam, 'stranded', 'lost'),
    severity: 'warning',
    summary: (one) =>
      one.state === 'lost'
        ? `Queue '${one.name}' was lost: ${one.owner} is back without its storage. ${contentsText(one)}`
        : `The part of queue '${one.name}' on ${one.owner} cannot be reached. ${contentsText(one)}`,
    remedy:
      'Start a node with the old storage, if it still exists: the messages are there. Otherwise, send the lost work again. With PostgreSQL (database_url), queues do not depend on one machine.',
    command: ({ witnesses }) => commands.queueList(witnesses[0] ?? ''),
    effects: ({ owner }) => [faults.nodeUnavailable(owner), faults.nodeRestarting(owner)],
  }),
]
