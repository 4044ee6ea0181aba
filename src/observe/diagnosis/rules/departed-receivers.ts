/**
 * Reports the sends and publications whose last receiver has left the fabric. A node that has said
 * goodbye is no fault by itself, so only the messages that miss it show that it is needed.
 */
import {
  ASKED_TIMES,
  askAbsentNode,
  commands,
  duration,
  type Examination,
  type Fault,
  faults,
  type NodeFacts,
  type Refused,
  rule,
  subjects,
  timesRefused,
} from '../../../core/telemetry/index.ts'
import { sendFaults, topicFaults } from './decisions.ts'
import { lossesIn } from './lost-nodes.ts'
import { effectsOfNoWay } from './reachability.ts'

interface Missed extends Refused {
  readonly exam: Examination
  /** The node that had the queue or the subscriber. */
  readonly last: string
  readonly cluster: string
}

/** Publications may well outlive their subscribers, for example after a scale-down. */
const NEWS_SECONDS = 300

function missedIn(exam: Examination, ...kinds: ('delivery' | 'send')[]): Missed[] {
  return exam.refusals(...kinds).flatMap((refused) => {
    const { cluster, node: last } = refused.refusal.particulars ?? {}
    if (refused.refusal.reason !== 'gone' || last === undefined || cluster === undefined) return []
    const isBack = exam.node(last) !== undefined
    return isBack || timesRefused(exam, refused) < ASKED_TIMES
      ? []
      : { ...refused, exam, last, cluster }
  })
}

/** Returns whether a node's sends or publications miss a receiver that was in this cluster. */
export function missesReceiverIn(exam: Examination, by: NodeFacts, cluster: string): boolean {
  const missed = missedIn(exam, 'delivery', 'send')
  return missed.some((one) => one.by === by && one.cluster === cluster)
}

const common = {
  node: ({ by }: Missed) => by.node_id,
  subject: ({ refusal }: Missed) => refusal.subject,
  since: ({ refusal }: Missed) => refusal.first_at,
  evidence: ({ by, last, refusal }: Missed) => [
    `${by.node_id}: last announced by ${last}, and missed ${duration(by.wall_clock - refusal.last_at)} ago`,
  ],
  effects: ({ by, cluster, exam, last }: Missed): Fault[] => [
    faults.nodeUnavailable(last),
    faults.catalogIncomplete(by.node_id),
    ...effectsOfNoWay(exam, by, { cluster_id: cluster, planned_path: [] }),
  ],
  seenAt: ({ refusal }: Missed) => refusal.latest_at,
} as const

export const queueLeft = rule({
  code: 'queue_away',
  // The rules for lost nodes report the queues of a node that has not said goodbye.
  find: (exam: Examination) =>
    missedIn(exam, 'send').filter(({ last }) => !lossesIn(exam).some(({ node }) => node === last)),
  severity: 'warning',
  ...common,
  summary: ({ last, refusal }) =>
    `Sends to queue '${refusal.subject}' fail: it was on ${last}, which has left.`,
  subjects: ({ cluster, last, refusal }) => [
    subjects.node(last),
    subjects.queue(cluster, refusal.subject),
  ],
  remedy: (missed) =>
    `Start ${missed.last} again, or declare the queue on another node. ${askAbsentNode(missed.last)}`,
  command: ({ last }) => commands.explainPeer(last),
  causes: ({ refusal }) => sendFaults(refusal.subject),
})

export const subscriberLeft = rule({
  code: 'topic_unheard',
  find: (exam: Examination) => missedIn(exam, 'delivery'),
  severity: 'info',
  minor: ({ by, refusal }) => by.wall_clock - refusal.first_at > NEWS_SECONDS,
  ...common,
  summary: ({ last, refusal }) =>
    `Nobody gets the publications on '${refusal.subject}': their last subscriber was on ${last}, which has left.`,
  subjects: ({ last, refusal }) => [subjects.node(last), subjects.topic(refusal.subject)],
  remedy: (missed) =>
    `If they are still needed, start ${missed.last} again, or subscribe on another node. ${askAbsentNode(missed.last)}`,
  command: ({ refusal }) => commands.explainTopic(refusal.particulars?.work ?? refusal.subject),
  causes: ({ refusal }) => topicFaults(refusal),
})
