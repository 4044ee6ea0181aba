/**
 * Rules for calls that no node serves, because the request does not match any registered function.
 */

import { parseConstraint, parseVersion, satisfies } from '../../../core/base/index.ts'
import type {
  FindingCode,
  NodeFacts,
  Severity,
  WantedFunction,
} from '../../../core/telemetry/index.ts'
import {
  ASKED_TIMES,
  askAbsentNode,
  commands,
  DELAYED_CASES,
  type Examination,
  faults,
  type Refused,
  type Rule,
  refusalLine,
  rule,
  SETTLING_SECONDS,
  subjects,
  timesRefused,
} from '../../../core/telemetry/index.ts'
import { callersLine, currentRefusals } from './decisions.ts'
import { effectsOfSolitude } from './reachability.ts'

interface CallFault {
  readonly severity: Severity
  readonly code: FindingCode
  /** Returns the phrase that follows "is asked" in the summary. */
  readonly what: (name: string) => string
  /**
   * Whether the cause may be a typo by the caller. If so, a few such calls do not count as a fault.
   */
  readonly maybeSlip: boolean
  /** @param last The node that offered the function last. */
  readonly remedy: (name: string, last: string | undefined) => string
}

/**
 * The faults by refusal reason. decisions.ts handles the reasons that a setting or an action has
 * brought about.
 */
const CALL_FAULTS: Readonly<Record<string, CallFault>> = {
  version: {
    severity: 'warning',
    code: 'version_unsatisfied',
    what: (name) => `for '${name}' in a version that no node has`,
    maybeSlip: true,
    remedy: (name) =>
      `Call an existing version of '${name}', or register one that satisfies the constraint.`,
  },
  resource: {
    severity: 'warning',
    code: 'resource_missing',
    what: (name) => `for '${name}' with a resource that no node's '${name}' offers`,
    maybeSlip: true,
    remedy: (name) =>
      `Register '${name}' with that resource (option resources of the function; resources of the node alone do not count), or leave it out of locs.`,
  },
  function_id: {
    severity: 'warning',
    code: 'function_id_unknown',
    what: (name) => `for '${name}' under a function id that no node has`,
    maybeSlip: true,
    remedy: (name) => `Call '${name}' without function_id, or with the id it is registered under.`,
  },
  gone: {
    severity: 'warning',
    code: 'function_gone',
    what: (name) => `for '${name}', which no longer exists`,
    maybeSlip: false,
    remedy: (name, last) =>
      `Start the node that offered '${name}' again, or register it elsewhere.${last === undefined ? '' : ` That was ${last}. ${askAbsentNode(last)}`}`,
  },
  unknown: {
    severity: 'warning',
    code: 'function_unknown',
    what: (name) => `for '${name}', which no node registers`,
    maybeSlip: true,
    remedy: () => 'Correct the name in the caller, or start the node that should offer it.',
  },
}

interface RefusedCall extends Refused {
  /** Whether the call was rare enough to be treated as a typo. */
  readonly isSlip: boolean
  /** The verb phrase of the summary, such as `is asked` or `was asked once`. */
  readonly asked: string
  /** The nodes that used to offer the function. */
  readonly gone: readonly string[]
}

/** One rule per refusal reason. */
export const callRules: readonly Rule[] = Object.entries(CALL_FAULTS).map(([reason, fault]) =>
  rule({
    code: fault.code,
    find: (exam: Examination) => refusedFor(exam, reason, fault),
    severity: ({ isSlip }): Severity => (isSlip ? 'info' : fault.severity),
    node: ({ by }) => by.node_id,
    subject: ({ refusal }) => refusal.subject,
    since: ({ refusal }) => refusal.latest_at[0],
    summary: ({ asked, by, refusal }) =>
      `Node ${by.node_id} ${asked} ${fault.what(refusal.subject)}.`,
    detail: (refused) => replacementOf(refused)?.detail,
    subjects: (refused) => [
      subjects.node(refused.by.node_id),
      subjects.function(refused.refusal.subject),
      ...(replacementOf(refused)?.otherNodes ?? []).map((id) => subjects.node(id)),
    ],
    evidence: (refused) => [refusalLine(refused), ...callersLine(refused)],
    remedy: (refused) =>
      replacementOf(refused)?.remedy ?? fault.remedy(refused.refusal.subject, refused.gone[0]),
    command: ({ refusal }) => commands.explainFunction(refusal.subject, refusal.wanted),
    causes: ({ isSlip, refusal: { subject: name } }) => [
      ...(isSlip ? [] : [faults.callsFailing(name)]),
      // No node measures a function that is gone, so no detector explains its callers' failures.
      ...(reason === 'gone' ? [faults.failing({ kind: 'call', name })] : []),
    ],
    // Until a function is known to be gone, its calls wait for the node that had it.
    explainsCases: ({ refusal: { count, first_at: since } }) =>
      reason === 'gone' ? { ...DELAYED_CASES, since } : { endings: ['refused' as const], count },
    effects: ({ by, gone, refusal }) => [
      ...gone.map(faults.nodeUnavailable),
      ...(reason === 'gone' ? [faults.callsUnrouted(refusal.subject)] : []),
      ...(reason === 'gone' || reason === 'unknown'
        ? [...effectsOfSolitude(by), faults.catalogIncomplete(by.node_id)]
        : []),
    ],
    seenAt: ({ refusal }) => refusal.latest_at,
  }),
)

/** Describes what has become of the function that the callers ask for, if a node has had it. */
function replacementOf({ by, refusal }: Refused) {
  const { former_node: from, former_version: former, node, version } = refusal.particulars ?? {}
  if (!from || !node) return undefined
  const isInPlace = from === node
  const otherNodes = [...new Set([from, node])].filter((id) => id !== by.node_id)
  if (!former || !version)
    return {
      otherNodes,
      detail: `Node ${from} used to offer it.`,
      remedy: `Unless ${from} has been retired, have it offer '${refusal.subject}' as it did before. Otherwise: ${CALL_FAULTS[refusal.reason]?.remedy(refusal.subject, from)}`,
    }
  return {
    otherNodes,
    detail: isInPlace
      ? `A deploy has replaced ${former} by ${version} on ${node}.`
      : `Version ${former} has gone from ${from}, and ${node} offers ${version} instead.`,
    remedy: `${isInPlace ? 'Roll that deploy back, or offer' : 'Offer'} '${refusal.subject}' ${former} beside ${version} until its callers accept ${version}.`,
  }
}

/**
 * Returns the refused calls that would still be refused now. The function may have been registered
 * in the meantime.
 */
function refusedFor(exam: Examination, reason: string, { maybeSlip }: CallFault): RefusedCall[] {
  const refused = currentRefusals(exam, ['call']).filter(({ refusal }) => refusal.reason === reason)
  const askedInAll = new Map<string, number>()
  for (const one of refused) {
    const { subject } = one.refusal
    askedInAll.set(subject, (askedInAll.get(subject) ?? 0) + timesRefused(exam, one))
  }
  const isAnyLeft = (name: string): boolean =>
    (reason === 'gone' || reason === 'unknown') && exam.offers(name).length > 0
  return refused
    .filter(
      ({ refusal: { subject: name, wanted } }) =>
        !isAnyLeft(name) && (wanted === undefined || !isOffered(exam, name, wanted)),
    )
    .map(({ by, refusal }) => {
      const isSlip = maybeSlip && (askedInAll.get(refusal.subject) ?? 0) < ASKED_TIMES
      const times = timesRefused(exam, { by, refusal }) === 1 ? 'once' : 'twice'
      const asked = isSlip ? `was asked ${times}` : 'is asked'
      const { former_node: former, node } = refusal.particulars ?? {}
      const elsewhere = former === node ? undefined : former
      const last = refusal.reason === 'gone' ? node : elsewhere
      return { by, refusal, isSlip, asked, gone: last ? [last] : [] }
    })
    .filter(({ by, gone }) => !gone.some((nodeId) => isRestarting(by, nodeId)))
}

/**
 * Returns whether the node's link closed only moments ago. A restarting node is soon back with its
 * functions.
 */
function isRestarting({ peers, wall_clock: now }: NodeFacts, nodeId: string): boolean {
  const lostAt = peers.find(({ node_id }) => node_id === nodeId)?.link?.last_disconnect_at
  return lostAt != null && now - lostAt < SETTLING_SECONDS
}

/** Returns whether any node now offers a function that satisfies the request. */
function isOffered(exam: Examination, name: string, wanted: WantedFunction): boolean {
  const {
    function_id: id,
    resources,
    target_cluster: target,
    version_constraint: constraintText,
  } = wanted
  const constraint = constraintText === null ? null : parseConstraint(constraintText)
  return exam
    .offers(name)
    .some(
      (one) =>
        (target === null || one.cluster_id === target) &&
        (id === null || one.function_id === id) &&
        (constraint === null || satisfies(parseVersion(one.version), constraint)) &&
        resources.every((resource) => one.resources.includes(resource)),
    )
}

/** Adds a fact to the problem of a function whose calls time out, and is no problem by itself. */
export const shortDeadlines = rule({
  code: 'function_timed_out',
  find: ({ nodes }: Examination) =>
    nodes.flatMap(({ node_id: node, short_deadline: deadline }) =>
      (deadline?.functions ?? []).map((name) => ({ node, name, seconds: deadline?.seconds })),
    ),
  severity: 'info',
  minor: true,
  subject: ({ name }) => name,
  summary: ({ name }) => `Calls of '${name}' time out.`,
  detail: ({ node, seconds }) =>
    `Node ${node} gives its calls at most ${seconds} s, because of its rpc_request_timeout_seconds.`,
  remedy: ({ node }) => `Raise rpc_request_timeout_seconds of ${node}.`,
  command: ({ name }) => commands.explainFunction(name),
})
