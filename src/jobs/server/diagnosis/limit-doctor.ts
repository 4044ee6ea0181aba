/** The doctor's rules for a limit of steps that gives out no permits. */
import {
  DELAYED_CASES,
  duration,
  type Examination,
  type FactsOf,
  factsOf,
  faults,
  LONG_STEP_SECONDS,
  rule,
  shellCommand,
  subjects,
  UNSERVED_CASES,
} from '../../../core/telemetry/index.ts'
import { jobWaitReason } from '../../../core/wire/index.ts'
import { waitName } from '../front/jobs/run-waits.ts'

const { listOf, number, optional, record, text, time } = factsOf

const pausedLimit = record({
  name: text,
  since: time,
  until: time,
  /** The queues of the workflows that wait for it. */
  queues: listOf(text),
})

const holder = record({ workflow: text, run: text, heldMs: number })
const stalledLimit = record({
  name: text,
  since: time,
  queues: listOf(text),
  holders: listOf(holder),
})

export const limitFacts = {
  paused_limits: optional(listOf(pausedLimit)),
  stalled_limits: optional(listOf(stalledLimit)),
}

export interface LimitFacts {
  readonly paused_limits?: readonly FactsOf<typeof pausedLimit>[]
  readonly stalled_limits?: readonly FactsOf<typeof stalledLimit>[]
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
    `Limit '${name}' is paused for another ${duration(Math.max(0, until - by.wall_clock))}, because a step was told to wait with Retry-After.`,
  evidence: ({ queues }) => queues.map((queue) => `runs of ${queue} use this limit`),
  remedy: ({ name }) =>
    `Check your quota at the provider, or lower the limit. To end the pause now, run ${shellCommand('mpreg workflow limits --resume', name)}`,
  command: () => 'mpreg workflow limits',
  causes: ({ by, queues }) => delaysIn(by.cluster_id, queues),
  // The answers that have asked for the pause belong to the same event.
  explainsCases: (limit) => ({
    ...UNSERVED_CASES,
    waits: waitsBehind(limit),
  }),
})

export const limitStalled = rule({
  code: 'limit_stalled',
  find: (exam: Examination<LimitFacts>) =>
    exam.nodes.flatMap((by) =>
      (by.stalled_limits ?? []).map((limit) => ({
        ...limit,
        by,
        seconds: by.wall_clock - limit.since,
      })),
    ),
  severity: ({ seconds }) => (seconds >= LONG_STEP_SECONDS ? 'warning' : 'info'),
  node: ({ by }) => by.node_id,
  place: ({ by }) => by.cluster_id,
  subject: ({ name }) => name,
  subjects: ({ by, queues }) => queues.map((queue) => subjects.queue(by.cluster_id, queue)),
  since: ({ since }) => since,
  summary: ({ name, seconds }) =>
    `The same attempts have held all permits of limit '${name}' for ${duration(seconds)}, while other steps wait.`,
  stuck: ({ name }) => ({ kind: 'limit', name }),
  evidence: ({ holders }) => holders.map(holderText),
  remedy:
    'If these attempts hang, cancel their runs and give the step a timeoutMs. If they are only slow, raise the concurrency of the limit.',
  command: ({ holders: [oldest] }) =>
    oldest
      ? shellCommand(shellCommand('mpreg workflow show', oldest.workflow), oldest.run)
      : 'mpreg workflow limits',
  causes: ({ by, queues }) => delaysIn(by.cluster_id, queues),
  explainsCases: (limit) => ({ ...DELAYED_CASES, waits: waitsBehind(limit) }),
})

export function holderText({ heldMs, run, workflow }: FactsOf<typeof holder>): string {
  return `run ${run} of workflow ${workflow} has held a permit for ${duration(heldMs / 1000)}`
}

/** The runs that a limit holds up record it as their wait, so its rules need no amount. */
function waitsBehind({
  name,
  queues,
}: Pick<FactsOf<typeof pausedLimit>, 'name' | 'queues'>): string[] {
  return [`limit '${waitName(name)}'`, ...queues.map((queue) => jobWaitReason(waitName(queue)))]
}

export function delaysIn(cluster: string, queues: readonly string[]) {
  return queues.flatMap((queue) => [
    faults.consumersFailing(cluster, queue),
    faults.awaited(jobWaitReason(queue)),
  ])
}
