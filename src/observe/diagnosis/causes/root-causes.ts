/**
 * Merges the findings of many nodes, and groups them under their root causes. Each root cause
 * becomes one problem.
 */

import { callerLabel } from '../../../core/base/index.ts'
import {
  type Fault,
  type Finding,
  faultText,
  findingKey,
  graded,
  inOrder,
  type ListedFinding,
  latestAcknowledgement,
  type Severity,
  severityOf,
  worstOf,
} from '../../../core/telemetry/index.ts'
import { isDegradation, isFigure, type PathStep, type Problem } from '../../../core/wire/index.ts'
import { withChainAmong } from '../waits/with-chain.ts'
import { withCommonEnds } from './common-ends.ts'
import { causesAmong } from './finding-walk.ts'
import { leadFor, leadsAmong, leadText, remedyWithLead } from './leads.ts'
import { isAboutWay, pathOf } from './problem-path.ts'
import { quietPrograms } from './quiet-programs.ts'
import { slowNodes } from './slow-nodes.ts'
import { originOf } from './walk.ts'

/**
 * Maximum number of evidence lines per finding. The first few make the point, and hundreds would
 * bury it.
 */
export const EVIDENCE_MAX = 12
/**
 * Maximum number of consequences listed with their summary. For the rest, only the code and subject
 * are listed.
 */
const CONSEQUENCES_MAX = 12
/** Maximum number of timestamps kept for a fault that several nodes saw. */
const TIMES_MAX = 100

export const ALSO_AFFECTS = 'This also affects'

/** A root cause, which no other finding explains, together with its consequences. */
export interface RootCause extends Pick<Problem, 'origin' | 'path'> {
  /** The finding has the severity of the whole problem. */
  readonly finding: Finding
  /** The findings that it causes, most severe first. */
  readonly consequences: readonly Finding[]
}

/** Returns a root cause as the doctor prints it. */
export function listed({ consequences, finding, origin, path }: RootCause): ListedFinding {
  const evidence = [...finding.evidence, ...consequenceLines(consequences)]
  return { ...plain({ ...finding, evidence }), ...(path && { path, origin }) }
}

/**
 * Returns the root causes, most severe first. Reports of the same fault from several
 * nodes are merged, together with their evidence.
 */
export function rootCauses(findings: readonly Finding[]): RootCause[] {
  const merged = new Map<string, Finding>()
  for (const finding of [...findings.map(graded), ...slowNodes(findings)]) {
    const key = findingKey(finding)
    const known = merged.get(key)
    merged.set(key, known === undefined ? finding : joined(known, finding))
  }
  const leads = leadsAmong(merged.values())
  const explained = causesAmong(merged.values())
  const quiet = quietPrograms([...merged.values()].filter((one) => !explained.has(one)))
  for (const finding of quiet) merged.set(findingKey(finding), finding)
  const all = [...merged.values()]
  const walked = quiet.length === 0 ? explained : causesAmong(all)
  const causeOf = withCommonEnds(all, walked)
  const consequences = Map.groupBy(
    all.filter((one) => causeOf.has(one)),
    (one) => originOf(one, causeOf),
  )
  return all
    .filter((one) => !causeOf.has(one))
    .map((root): RootCause => {
      const sorted = (consequences.get(root) ?? []).sort(inOrder)
      const finding = withCallersView(withChainAmong(root, sorted), sorted)
      const place = pathOf(root, sorted, walked)
      const { detail, summary: symptom, unexplained } = finding
      const [lead, harm] = [leadFor(finding, leads), harmText(finding, sorted, place.path)]
      const summary = [
        symptom,
        detail,
        changeBehind(finding, sorted),
        lead && leadText(lead),
        harm,
        !lead && !harm && unexplained,
      ]
        .filter(Boolean)
        .join(' ')
      return {
        finding: withHarm(
          {
            ...finding,
            severity: severityAmong(finding, sorted),
            summary,
            ...(lead && {
              relatedWork: finding.relatedWork ?? lead.work,
              remedy: remedyWithLead(finding, lead),
            }),
          },
          sorted,
        ),
        consequences: sorted,
        ...place,
      }
    })
    .filter(isListed)
    .sort((a, b) => inOrder({ ...a.finding, ...a }, { ...b.finding, ...b }))
}

/**
 * Only the callers of a blocked process measure the wait before it begins their work. Its own
 * finding has just the few operations that the block has interrupted, and so knows no cause. The
 * probes between clusters do not know what work the slow way harms.
 */
function withCallersView(finding: Finding, consequences: readonly Finding[]): Finding {
  const { unexplained, work, ...rest } = finding
  const detailWith = ({ summary }: Finding) =>
    `${finding.detail ?? ''} ${ALSO_AFFECTS}: ${summary}`.trim()
  const crossing = isAboutWay(finding) && consequences.find(({ origin }) => origin?.is === 'link')
  if (crossing) return { ...finding, detail: detailWith(crossing) }
  if (unexplained === undefined || work === undefined) return finding
  const caller = consequences.find(
    ({ origin }) => origin?.is === 'instance' && callerLabel(origin.step) === callerLabel(work),
  )
  return caller ? { ...rest, work, detail: detailWith(caller), remedy: caller.remedy } : finding
}

/**
 * The harm of every consequence counts. The severity of an alert counts only for the same function,
 * because a fixed limit on a node's figure does not say that any work is mostly lost.
 */
function severityAmong(root: Finding, consequences: readonly Finding[]): Severity {
  const stated = consequences.filter((one) => !isFigure(one) || isAboutSameFunction(one, root))
  return severityOf(
    worstOf([root, ...stated].map(({ severity }) => severity)),
    consequences.map(({ harm }) => harm),
  )
}

function isListed({ consequences, finding }: RootCause): boolean {
  if (finding.isCompletion) return consequences.some(({ code }) => code !== finding.code)
  // A small fact, such as a crossed limit of latency, is no reason to blame work for its callee.
  const isSmall = (one: Finding) =>
    one.minor && (isDegradation(one) || finding.origin !== undefined)
  return finding.minor !== true || !consequences.every(isSmall)
}

/** A caller loses the same time as its child, so the largest harm counts, and not the sum. */
function withHarm(finding: Finding, consequences: readonly Finding[]): Finding {
  const harms = [finding, ...consequences].flatMap(({ work }) => work?.harm ?? [])
  if (finding.work === undefined || harms.length === 0) return finding
  return { ...finding, work: { ...finding.work, harm: Math.max(...harms) } }
}

/** A measurement that is harmless by itself is stated together with the worst harm that it does. */
function harmText(
  finding: Finding,
  consequences: readonly Finding[],
  path: readonly PathStep[] = [],
): string | undefined {
  if (finding.work === undefined || !isDegradation(finding) || finding.severity !== 'info')
    return undefined
  const harmful = consequences.filter(({ severity }) => severity !== 'info')
  const others = harmful.filter((one) => !isFigure(one) && one.subject !== finding.subject)
  // The end of the path is where the added load does its harm.
  const isAtEnd = ({ work }: Finding) => work !== undefined && work.name === path.at(-1)?.name
  const other = others.find((one) => isAtEnd(one) && isDegradation(one)) ?? others[0]
  const withheld = finding.code === 'work_surged' ? finding.afterChange : undefined
  if (other === undefined) return harmful.length > 0 ? withheld : undefined
  const change = other.afterChange === undefined ? withheld : undefined
  return [change, `${ALSO_AFFECTS}: ${other.summary}`].filter(Boolean).join(' ')
}

/** A rule knows no changes, but a detector may have dated the same trouble of its subject. */
function changeBehind(finding: Finding, consequences: readonly Finding[]): string | undefined {
  if (isDegradation(finding)) return undefined
  return consequences.find((one) => one.subject === finding.subject && one.afterChange)?.afterChange
}

function isAboutSameFunction(one: Finding, other: Finding): boolean {
  return one.subjects.some(
    ({ id, kind }) =>
      kind === 'function' && other.subjects.some((its) => its.kind === kind && its.id === id),
  )
}

/** Formats consequences as evidence lines for their cause. */
function consequenceLines(consequences: readonly Finding[]): string[] {
  const lines = consequences
    .slice(0, CONSEQUENCES_MAX)
    .map(({ summary }) => `${ALSO_AFFECTS}: ${summary}`)
  const others = consequences
    .slice(CONSEQUENCES_MAX)
    .map(({ code, subject }) => `${code} (${subject})`)
  return others.length === 0
    ? lines
    : [...lines, `${ALSO_AFFECTS} ${others.length} more: ${others.join(', ')}`]
}

/**
 * Merges two reports of one finding. The wording of the more severe report is kept, because the
 * other node may have seen less. Of two equally severe reports, a minor one gives way.
 */
function joined(one: Finding, other: Finding): Finding {
  const isFirst =
    one.severity === other.severity
      ? !one.minor || other.minor === true
      : worstOf([one.severity, other.severity]) === one.severity
  const [a, b] = isFirst ? [one, other] : [other, one]
  const { acknowledged: _, acted, minor, ...said } = a
  const acknowledged = latestAcknowledgement(a.acknowledged, b.acknowledged, 0)
  // Each report of a circle lists the same flows, measured at slightly different times.
  const added = a.work?.is_circle ? [] : b.evidence
  return {
    ...(b.detail !== undefined && { detail: b.detail }),
    ...said,
    ...(b.harm && b.harm.share > (a.harm?.share ?? 0) && { harm: b.harm }),
    evidence: [...new Set([...a.evidence, ...added])].slice(0, EVIDENCE_MAX),
    causes: allFaults(a.causes, b.causes),
    effects: allFaults(a.effects, b.effects),
    seenAt: union(a.seenAt, b.seenAt).slice(-TIMES_MAX),
    alerts: union(a.alerts, b.alerts),
    ...(acknowledged && { acknowledged }),
    ...(b.withdrawnAt !== undefined && {
      withdrawnAt: Math.max(a.withdrawnAt ?? 0, b.withdrawnAt),
    }),
    // The fault is ongoing if any node reports it as ongoing.
    ...(acted && b.acted && { acted: [...acted, ...b.acted].slice(-TIMES_MAX) }),
    ...(minor && b.minor && { minor }),
    ...earliest(a.since, b.since),
    ...explainedByBoth(a, b),
  }
}

/** Each node counts its own operations, and one that states no amount lifts the limit. */
function explainedByBoth(a: Finding, b: Finding): Pick<Finding, 'explainsCases'> {
  if (a.explainsCases === undefined) return {}
  const sum = (amount: 'open' | 'perSecond') => {
    const [one, other] = [a.explainsCases?.[amount], b.explainsCases?.[amount]]
    return one === undefined || other === undefined ? undefined : one + other
  }
  return { explainsCases: { ...a.explainsCases, open: sum('open'), perSecond: sum('perSecond') } }
}

function union<T>(a: readonly T[] = [], b: readonly T[] = []): readonly T[] {
  return b.length === 0 ? a : [...new Set([...a, ...b])]
}

function allFaults(a: readonly Fault[] = [], b: readonly Fault[] = []): readonly Fault[] {
  return b.length === 0
    ? a
    : [...new Map([...a, ...b].map((one) => [faultText(one), one])).values()]
}

function earliest(a: number | undefined, b: number | undefined): { readonly since?: number } {
  if (a === undefined && b === undefined) return {}
  return { since: Math.min(a ?? Number.POSITIVE_INFINITY, b ?? Number.POSITIVE_INFINITY) }
}

function plain({
  code,
  command,
  evidence,
  machine,
  node,
  place,
  remedy,
  severity,
  subject,
  subjects,
  summary,
}: Finding): ListedFinding {
  return {
    severity,
    code,
    node,
    subject,
    place,
    summary,
    subjects,
    evidence,
    remedy,
    command,
    ...(machine !== undefined && { machine }),
  }
}
