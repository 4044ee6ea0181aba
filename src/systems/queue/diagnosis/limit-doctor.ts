/** The doctor's rule for a limit of steps that a 429 has paused. */
import {
  duration,
  type Examination,
  type FactsOf,
  factsOf,
  faults,
  rule,
  shellCommand,
  subjects,
} from '../../../telemetry/index.ts'
import { jobWaitReason } from '../../../wire/index.ts'

const { listOf, optional, record, text, time } = factsOf

const pausedLimit = record({
  name: text,
  since: time,
  until: time,
  /** The queues of the workflows that wait for it. */
  queues: listOf(text),
})

export const limitFacts = { paused_limits: optional(listOf(pausedLimit)) }
export type PausedLimit = FactsOf<typeof pausedLimit>

export interface LimitFacts {
  readonly paused_limits?: readonly PausedLimit[]
}

/** Shorter pauses are routine, and are a warning only if they explain another problem. */
const LONG_SECONDS = 30

export const limitPaused = rule({
  code: 'limit_paused',
  find: (exam: Examination<LimitFacts>) =>
    exam.nodes.flatMap((by) => (by.paused_limits ?? []).map((limit) => ({ ...limit, by }))),
  severity: ({ since, until }) => (until - since >= LONG_SECONDS ? 'warning' : 'info'),
  node: ({ by }) => by.node_id,
  place: ({ by }) => by.cluster_id,
  subject: ({ name }) => name,
  subjects: ({ by, queues }) => queues.map((queue) => subjects.queue(by.cluster_id, queue)),
  since: ({ since }) => since,
  summary: ({ by, name, until }) =>
    `Limit '${name}' is paused for another ${duration(Math.max(0, until - by.wall_clock))}, because a step got a 429 with Retry-After.`,
  evidence: ({ queues }) => queues.map((queue) => `runs of ${queue} use this limit`),
  remedy: ({ name }) =>
    `Check your quota at the provider, or lower the limit. To end the pause now, run ${shellCommand('mpreg workflow limits --resume', name)}`,
  command: () => 'mpreg workflow limits',
  causes: ({ by, queues }) =>
    queues.flatMap((queue) => [
      faults.consumersFailing(by.cluster_id, queue),
      faults.awaited(jobWaitReason(queue)),
    ]),
})
