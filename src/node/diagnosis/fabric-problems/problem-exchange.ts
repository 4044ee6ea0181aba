/**
 * Nodes query each other for problems. The function `node_problems` returns a node's findings, but
 * omits them if the caller already has the current ones.
 *
 * An answer may come from another version or from a faulty node, and its content is shown to
 * people. It is therefore validated, and suggested commands are dropped unless they run `mpreg`.
 */

import type { SystemFunction } from '../../../cluster/contract/index.ts'
import { type Clock, copiedText } from '../../../core/base/index.ts'
import type { Call, FunctionOptions } from '../../../core/rpc/index.ts'
import {
  asSuspicion,
  type Finding,
  factsOf,
  isKnownCommand,
  readSuspicion,
  type Suspicion,
} from '../../../core/telemetry/index.ts'
import {
  type Acknowledgement,
  ORIGIN_KINDS,
  type PathStep,
  PROBLEMS_FUNCTION,
  type ProblemOrigin,
  RawJson,
  SEVERITIES,
  type WaitChain,
} from '../../../core/wire/index.ts'
import type { CaseCollector } from './case-exchange.ts'
import { FindingsVersion } from './findings-version.ts'

export interface ProblemsAnswer {
  /** A version tag for the findings. A caller that presents this tag already has them. */
  readonly state: string
  /** The time of the answer, in Unix seconds on the answering node's clock. */
  readonly observed_at: number
  /** Absent if the calling node already has the current findings. */
  readonly suspicions?: readonly Suspicion[]
  /** The cases that the next poll should bring. See case-exchange.ts. */
  readonly wanted_cases?: readonly unknown[]
}

/** An answer after validation, with its times on this node's clock. */
export interface HeardProblems {
  readonly state: string
  readonly findings?: readonly Finding[]
  readonly wantedCases?: unknown
}

/** A node that polls only to supply cases presents this tag, and gets no findings. */
export const ANY_STATE = '*'

const FINDINGS_MAX = 300
/** Answers are cached for this long. */
const ANSWERS_STAND_MS = 1_000

export interface ProblemsFunctionDeps {
  readonly clock: Clock
  /** Returns the findings of the latest examination, if the node examines itself regularly. */
  latest?(): readonly Finding[] | undefined
  /** Examines any other node. Returns undefined before it has started. */
  examined(): readonly Finding[] | undefined
  /** Returns undefined if the node has no monitoring. */
  cases?(): CaseCollector | undefined
  readonly authorize: NonNullable<FunctionOptions['authorize']>
}

export function problemsFunction({
  authorize,
  cases,
  clock,
  examined,
  latest,
}: ProblemsFunctionDeps): SystemFunction {
  let source: readonly Finding[] | undefined
  let findings: readonly Finding[] = []
  let untilMs = Number.NEGATIVE_INFINITY
  let state = ''
  const version = new FindingsVersion(clock)

  return {
    name: PROBLEMS_FUNCTION,
    run({ caller }: Call, known: string | null, delivery: unknown = null): ProblemsAnswer {
      if (delivery !== null)
        cases?.()?.receive(
          delivery instanceof RawJson ? delivery.parse() : delivery,
          caller.viewerCluster,
        )
      const nowMs = clock.monotonic()
      // A node that asks because it has heard of new findings must not get the previous ones.
      if (nowMs >= untilMs || latest?.() !== source) {
        source = latest?.()
        findings = (source ?? examined() ?? []).slice(0, FINDINGS_MAX)
        state = version.of(findings)
        untilMs = nowMs + ANSWERS_STAND_MS
      }
      const wanted = cases?.()?.wanted() ?? []
      const answer = {
        state,
        observed_at: clock.wall(),
        ...(wanted.length > 0 && { wanted_cases: wanted }),
      }
      const isWanted = known !== state && known !== ANY_STATE
      return isWanted ? { ...answer, suspicions: findings.map(asSuspicion) } : answer
    },
    options: {
      authorize,
      params: {
        known: { type: 'str | None', default: null },
        cases: { type: 'dict | None', default: null },
      },
      withCall: true,
      returns: 'dict',
      doc: {
        summary:
          'What is wrong by the facts of this node. For other nodes: mpreg doctor shows it to people.',
      },
    },
  }
}

const { flag, listOf, number, optional, orNull, record, text, time } = factsOf
const caseAmounts = {
  perSecond: optional(number),
  open: optional(number),
  share: optional(number),
  total: optional(number),
  blockedMs: optional(number),
}
export const checkPathStep = record<PathStep>({ kind: text, name: text, service: optional(text) })
export const checkOrigin = record<ProblemOrigin>({
  is: text,
  step: checkPathStep,
  candidates: optional(listOf(checkPathStep)),
})
const affectedCases = record({
  ...caseAmounts,
  kind: optional(text),
  error: optional(text),
  ending: optional(text),
  count: optional(number),
  wait: optional(text),
  step: optional(text),
  lost: optional(
    record({ ms: number, addedMs: number, share: optional(number), isLine: optional(flag) }),
  ),
})
export const checkSuspicion = record<Suspicion>({
  severity: text,
  code: text,
  node: text,
  subject: text,
  summary: text,
  subjects: listOf(record({ kind: text, id: text, text })),
  evidence: listOf(text),
  remedy: text,
  command: text,
  work: optional(
    record({
      kind: text,
      name: text,
      service: optional(text),
      operation: optional(text),
      by: optional(text),
      delay_ms: optional(number),
      harm: optional(number),
      is_circle: optional(flag),
      is_loop: optional(flag),
    }),
  ),
  harm: optional(
    record({
      ...{ share: number, count: number, seconds: number },
      ...{ isOfOneNode: optional(flag), wasOutage: optional(flag) },
    }),
  ),
  service: optional(text),
  origin: optional(checkOrigin),
  relatedWork: optional(record({ kind: text, name: text })),
  hasSurged: optional(flag),
  isUnsent: optional(flag),
  wantsProfile: optional(text),
  badCases: optional(record({ kind: text, name: text, service: optional(text), symptom: text })),
  traces: optional(record({ bad: optional(text), good: optional(text) })),
  stuck: optional(record({ kind: text, name: text, service: optional(text) })),
  waits: optional(
    record<WaitChain>({
      ...{ at: time, end: text, subject: text, work: text, summary: text, remedy: text },
      ...{ is_cause: flag, is_contended: flag, is_partial: flag, place: optional(text) },
      links: listOf(record({ who: text, waits_for: orNull(text), ms: number, summary: text })),
    }),
  ),
  profile: optional(text),
  machine: optional(text),
  place: optional(text),
  nodes: optional(listOf(text)),
  many: optional(text),
  minor: optional(flag),
  isHeld: optional(flag),
  isCompletion: optional(flag),
  unexplained: optional(text),
  detail: optional(text),
  afterChange: optional(text),
  since: optional(number),
  refutedBy: optional(listOf(text)),
  alerts: optional(listOf(text)),
  acknowledged: optional(
    record({ at: time, by: text, note: optional(text), until: optional(time) }),
  ),
  withdrawnAt: optional(time),
  causes: optional(listOf(text)),
  effects: optional(listOf(text)),
  parts: optional(
    listOf(
      record({
        effect: text,
        share: number,
        of: optional(text),
        isJoint: optional(flag),
        isUpward: optional(flag),
        cases: optional(affectedCases),
        delayMs: optional(number),
      }),
    ),
  ),
  delayMs: optional(number),
  explainsMs: optional(number),
  namedRun: optional(text),
  cases: optional(affectedCases),
  explainsCases: optional(
    record({
      ...caseAmounts,
      endings: optional(listOf(text)),
      kinds: optional(listOf(text)),
      count: optional(number),
      countAtAnyNode: optional(number),
      since: optional(time),
      waits: optional(listOf(text)),
    }),
  ),
  acted: optional(listOf(record({ from: time, until: time }))),
  seenAt: optional(listOf(time)),
})
const check = record<Omit<ProblemsAnswer, 'wanted_cases'>>({
  state: text,
  observed_at: time,
  suspicions: optional(listOf(checkSuspicion)),
})

const CODE = /^[a-z][a-z0-9_]{0,63}$/
const SUBJECT_KINDS: ReadonlySet<string> = new Set([
  'node',
  'cluster',
  'function',
  'topic',
  'queue',
  'call',
])
const LINES_MAX = 12
const NAMES_MAX = 200
const CHAIN_TEXT_MAX = 1_000

/**
 * Validates an answer and converts its times to this node's clock. Returns undefined if the value
 * is not a valid answer.
 */
export function readProblemsAnswer(value: unknown, now: number): HeardProblems | undefined {
  if (check(value) !== undefined) return undefined
  const answer = value as ProblemsAnswer
  return {
    state: answer.state,
    ...(answer.wanted_cases && { wantedCases: answer.wanted_cases }),
    ...(answer.suspicions && {
      findings: heardFindings(answer.suspicions, answer.observed_at - now),
    }),
  }
}

/** @param ahead How many seconds the clock that produced the times is ahead of this node's. */
export function heardFindings(suspicions: readonly Suspicion[], ahead: number): Finding[] {
  return suspicions
    .slice(0, FINDINGS_MAX)
    .filter(({ code, severity }) => CODE.test(code) && SEVERITIES.includes(severity))
    .map(readSuspicion)
    .map((one) => ({
      ...one,
      ...(one.since !== undefined && { since: one.since - ahead }),
      ...(one.explainsCases?.since !== undefined && {
        explainsCases: { ...one.explainsCases, since: one.explainsCases.since - ahead },
      }),
      ...(one.acknowledged && { acknowledged: atOwnTime(one.acknowledged, ahead) }),
      ...(one.withdrawnAt !== undefined && { withdrawnAt: one.withdrawnAt - ahead }),
      ...(one.waits && { waits: heardChain(one.waits, ahead) }),
      origin: one.origin && heardOrigin(one.origin),
      command: isKnownCommand(one.command) ? one.command : '',
      subjects: one.subjects.filter(({ kind }) => SUBJECT_KINDS.has(kind)).slice(0, LINES_MAX),
      evidence: one.evidence.slice(0, LINES_MAX),
      causes: one.causes?.slice(0, NAMES_MAX) ?? [],
      effects: one.effects?.slice(0, NAMES_MAX) ?? [],
      ...(one.parts && { parts: one.parts.slice(0, NAMES_MAX) }),
      ...(one.acted && {
        acted: one.acted
          .slice(-NAMES_MAX)
          .map(({ from, until }) => ({ from: from - ahead, until: until - ahead })),
      }),
      ...(one.seenAt && { seenAt: one.seenAt.slice(-NAMES_MAX).map((at) => at - ahead) }),
      // Alert ids are dropped, because they are meaningful only on the node that raised them.
      alerts: [],
    }))
}

/** An origin is stored with its problem, so it keeps only known members of a bounded size. */
export function heardOrigin({ candidates, is, step }: ProblemOrigin): ProblemOrigin | undefined {
  if (!ORIGIN_KINDS.includes(is)) return undefined
  return {
    is,
    step: heardStep(step),
    ...(candidates && { candidates: candidates.slice(0, LINES_MAX).map(heardStep) }),
  }
}

export function heardStep({ kind, name, service }: PathStep): PathStep {
  return {
    kind: cut(kind),
    name: cut(name),
    ...(service !== undefined && { service: cut(service) }),
  }
}

function cut(words: string): string {
  return copiedText(words, CHAIN_TEXT_MAX)
}

/** A chain is stored with its problem, so it keeps only known members of a bounded size. */
function heardChain(chain: WaitChain, ahead: number): WaitChain {
  const { at, end, is_cause, is_contended, is_partial, links, remedy, subject, summary } = chain
  return {
    ...{ at: at - ahead, end: cut(end), subject: cut(subject), is_cause, is_contended, is_partial },
    ...{ work: cut(chain.work), summary: cut(summary), remedy: cut(remedy) },
    ...(chain.place !== undefined && { place: cut(chain.place) }),
    links: links.slice(0, LINES_MAX).map((link) => ({
      who: cut(link.who),
      waits_for: link.waits_for && cut(link.waits_for),
      ms: link.ms,
      summary: cut(link.summary),
    })),
  }
}

/** @param ahead How many seconds the clock that produced the times is ahead of this node's. */
function atOwnTime({ at, until, ...said }: Acknowledgement, ahead: number): Acknowledgement {
  return { ...said, at: at - ahead, ...(until !== undefined && { until: until - ahead }) }
}
