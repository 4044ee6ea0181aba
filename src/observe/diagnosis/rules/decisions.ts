/**
 * Reports the work and the links that a node has refused. The refusal names its reason and the node
 * that has decided, so these rules only count it, and say which work it explains.
 */
import {
  ASKED_TIMES,
  commands,
  type DecisionWords,
  decisionWords,
  type Examination,
  type Fault,
  type Finding,
  faults,
  pair,
  type Refusal,
  type RefusalKind,
  type Refused,
  type Rule,
  refusalLine,
  subjects,
  timesRefused,
} from '../../../core/telemetry/index.ts'
import { NODE_QUESTIONS } from '../../../core/wire/index.ts'
import { causesOfRefusal } from './reachability.ts'

interface Decided extends Refused, DecisionWords {
  readonly node: string
}

type About = Pick<Finding, 'causes' | 'command' | 'subject' | 'subjects' | 'summary'>

export const refusedWork: Rule = {
  code: 'policy_blocks_function',
  examine: (exam) =>
    currentRefusals(exam, ['call', 'remote_call', 'admission', 'send', 'publication', 'delivery'])
      // If both sides report a refusal, the node that has refused to run the call is named.
      .toSorted(
        (a, b) => Number(b.refusal.kind === 'admission') - Number(a.refusal.kind === 'admission'),
      )
      .flatMap((refused) => decidedOf(refused) ?? [])
      // Nodes ask each other these questions by themselves, so no application misses the answer.
      .filter((one) => !NODE_QUESTIONS.has(workOf(one)))
      .filter((one) => !mayBeSlip(one) || timesRefused(exam, one) >= ASKED_TIMES)
      .map((one) => ({ ...findingOf(one, aboutWork(one, exam)), ...ofMissingRight(one) })),
}

/**
 * A node that has just started lacks its queues until its application has declared them, a person
 * may try a call with the wrong token, and a publication may arrive just after its subscriber left.
 */
function mayBeSlip({ code, refusal: { reason } }: Decided): boolean {
  return code === 'queue_away' || reason === 'right_missing' || reason === 'not_relayed'
}

/** Rights are meant to refuse calls, and a token may be public. So only lost work raises this. */
function ofMissingRight({ refusal: { count, reason } }: Decided): Partial<Finding> {
  if (reason !== 'right_missing') return {}
  return { severity: 'info', explainsCases: { endings: ['refused'], count } }
}

export const refusedLinks: Rule = {
  code: 'peer_refused',
  examine: (exam) => [
    ...exam
      .refusals('peer')
      .flatMap((refused) => decidedOf(refused) ?? [])
      .map((one) => findingOf(one, aboutLink(one))),
    ...exam
      .refusals('sync')
      // One record may be too large before a link has learnt its limit, and one lease may lapse.
      .filter((refused) => timesRefused(exam, refused) >= ASKED_TIMES)
      .flatMap((refused) => decidedOf(refused) ?? [])
      .map((one) => findingOf(one, aboutAnnouncements(one))),
  ],
}

/**
 * A function can be gone at first, and then be refused for another reason. The latest one counts.
 */
export function currentRefusals(
  exam: Examination,
  kinds: readonly RefusalKind[],
): readonly Refused[] {
  const all = exam.refusals(...kinds)
  const calls = exam.refusals('call')
  return all.filter(
    ({ by, refusal }) =>
      refusal.kind !== 'call' ||
      refusal.wanted !== undefined ||
      !calls.some(
        (other) =>
          other.by === by &&
          other.refusal.subject === refusal.subject &&
          other.refusal.wanted === undefined &&
          other.refusal.first_at > refusal.last_at,
      ),
  )
}

/** Returns undefined if the refusal is not the decision of a setting or an action. */
export function decidedOf({ by, refusal }: Refused): Decided | undefined {
  const { detail, kind } = refusal
  const { cluster, code, node: named } = refusal.particulars ?? {}
  // The node that an announcement or a link names is the one that was refused.
  const node = kind === 'peer' || kind === 'announcement' ? by.node_id : (named ?? by.node_id)
  // For a link, `rate_limited` is the limit on connections, and not that on calls.
  const isCrowded = kind === 'peer' && refusal.reason === 'rate_limited'
  const reason = code ?? (isCrowded ? 'too_many_connections' : refusal.reason)
  if (kind === 'remote_call' && named === undefined && detail !== '') return undefined
  const isOfCluster = kind === 'announcement' || refusal.reason === 'federation'
  const decision = { reason, node, cluster: isOfCluster ? refusal.subject : cluster }
  const { setting } = decisionWords(decision) ?? {}
  const replaced = node === by.node_id ? by.settings.replaced : undefined
  const action = replaced?.find((one) => one.setting === setting)?.action
  const words = decisionWords({ ...decision, action })
  return words && { by, refusal, node, ...words }
}

function findingOf(decided: Decided, about: About): Finding {
  const { code, node, refusal, remedy, setting = refusal.reason } = decided
  // One setting may refuse several kinds of work, which then form one problem.
  const decision = refusal.kind === 'peer' ? [] : [faults.refusedBy(node, setting)]
  return {
    ...about,
    code,
    severity: 'warning',
    node,
    since: refusal.first_at,
    evidence: [refusalLine(decided), ...callersLine(decided)],
    remedy,
    causes: [...(about.causes ?? []), ...decision],
    effects: decision,
    seenAt: refusal.latest_at,
  }
}

function workOf({ refusal }: Refused): string {
  return refusal.particulars?.work ?? refusal.subject
}

function aboutWork(decided: Decided, exam: Examination): About {
  const { by, cause, node, refusal } = decided
  const name = workOf(decided)
  const refuses = (work: string): string => `Node ${node} refuses ${work}: ${cause}.`
  if (refusal.kind === 'send')
    return {
      subject: name,
      summary: refuses(`sends to queue '${name}'`),
      subjects: [subjects.node(node), subjects.queue(exam.clusterOf(node) ?? by.cluster_id, name)],
      command: commands.explainPeer(node),
      causes: sendFaults(name),
    }
  if (refusal.kind === 'publication' || refusal.kind === 'delivery')
    return {
      subject: refusal.subject,
      summary: refuses(`publications on '${refusal.subject}'`),
      subjects: [subjects.node(node), subjects.topic(refusal.subject)],
      command: commands.explainTopic(name),
      causes: topicFaults(refusal),
    }
  if (name === refusal.particulars?.cluster)
    return {
      subject: name,
      summary: refuses('publications and queue messages'),
      subjects: [subjects.node(node), subjects.cluster(name)],
      command: commands.explainRoute(exam.clusterOf(node) ?? by.cluster_id),
    }
  return {
    subject: name,
    summary: refuses(`calls of '${name}'`),
    subjects: [subjects.node(node), subjects.function(name)],
    command: commands.explainFunction(name, refusal.wanted),
    causes: callFaults(name),
  }
}

/** A topic is measured under its name, or with a wildcard in place of its ids. */
export function topicFaults(refusal: Refusal): Fault[] {
  return [...new Set([refusal.subject, refusal.particulars?.work ?? refusal.subject])].flatMap(
    (name) => [faults.unheard({ kind: 'publication', name }), faults.undelivered(name)],
  )
}

export function sendFaults(name: string): Fault[] {
  return [
    faults.sendsRefused(name),
    faults.failing({ kind: 'message', name, operation: 'send' }),
    // A client's send that another node drops ends as a call that has timed out.
    faults.callsFailing('queue_send'),
  ]
}

function callFaults(name: string): Fault[] {
  return [
    faults.callsFailing(name),
    faults.callsUnrouted(name),
    faults.failing({ kind: 'call', name }),
  ]
}

/** A federation's refusal holds for all nodes of a cluster, so each pair of clusters has one. */
function aboutLink({ by, cause, refusal }: Decided): About {
  const { particulars, reason, subject } = refusal
  const peer = particulars?.node ?? subject
  if (reason !== 'federation')
    return {
      subject,
      summary: `Node ${by.node_id} rejects ${subject}: ${cause}.`,
      subjects: [subjects.node(by.node_id), subjects.node(subject)],
      command: commands.explainPeer(subject),
      causes: causesOfRefusal(by, subject),
    }
  return {
    subject: `clusters ${pair(by.cluster_id, subject)}`,
    summary: `Node ${by.node_id} of cluster ${by.cluster_id} rejects nodes of cluster ${subject}, most recently ${peer}: ${cause}.`,
    subjects: [
      subjects.node(by.node_id),
      ...[by.cluster_id, subject].map((id) => subjects.cluster(id)),
    ],
    command: commands.explainRoute(subject),
    causes: causesOfRefusal(by, peer),
  }
}

function aboutAnnouncements({ by, cause, node, refusal: { subject: other } }: Decided): About {
  return {
    subject: node,
    summary: `Announcements of functions, queues and subscriptions are lost between ${by.node_id} and ${other}: ${cause}.`,
    subjects: [by.node_id, other].map((id) => subjects.node(id)),
    command: commands.explainPeer(other),
    causes: [faults.nodeUnavailable(other), faults.catalogIncomplete(by.node_id)],
  }
}

const CALLERS_MAX = 3

/** Returns an evidence line that lists the callers, which helps to find the faulty application. */
export function callersLine({ by, refusal: { callers = [] } }: Refused): string[] {
  const more = callers.length - CALLERS_MAX
  return callers.length === 0
    ? []
    : [
        `${by.node_id}: called by ${callers.slice(0, CALLERS_MAX).join(', ')}${more > 0 ? ` and ${more} more` : ''}`,
      ]
}
