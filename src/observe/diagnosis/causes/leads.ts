/**
 * Finds a lead for a problem whose cause may reach it on a path that is not measured. Statements
 * often run in the nodes' database, which says what has changed there, and a refused token is often
 * renewed in the background. Nothing links the two but the time, so a lead is stated beside the
 * problem, and never as its cause. The same holds for a fault of its node whose size is unknown,
 * and for another fault of the only node on which some work is bad.
 */
import { type Finding, faultText, suspected } from '../../../core/telemetry/index.ts'
import { isDegradation, isFigure } from '../../../core/wire/index.ts'

const LEADS: ReadonlySet<string | undefined> = new Set(['contention', 'scanned_rows'])
const CODES: ReadonlySet<string> = new Set([
  'function_failing',
  'function_timed_out',
  'work_failing',
  'work_slower',
  'work_stuck',
])
const KINDS: ReadonlySet<string | undefined> = new Set(['call', 'message', 'route', 'step'])
/** Slow statements can take this long to use up a pool, and only then does other work suffer. */
const TOGETHER_SECONDS = 60
/** Few access tokens are valid for more than a day. */
const TOKEN_SECONDS_MAX = 86_400

/** The findings that can be leads. */
interface LeadCandidates {
  readonly timed: readonly Finding[]
  /** The key is the text of the effect with which a finding suspects them. */
  readonly suspects: ReadonlyMap<string, Finding>
  /** The faults that one node has, and no other. */
  readonly peculiar: readonly Finding[]
}

export function leadsAmong(findings: Iterable<Finding>): LeadCandidates {
  const all = [...findings]
  const suspects = all.flatMap((one) =>
    (one.causes ?? []).map((fault) => [faultText(suspected(fault)), one] as const),
  )
  const byCode = Map.groupBy(all.filter(isOfItsNode), ({ code }) => code)
  const peculiar = [...byCode.values()].flatMap((alike) =>
    alike.every(({ node }) => node === alike[0]?.node) ? alike : [],
  )
  return { timed: all.filter(isTimed), suspects: new Map(suspects), peculiar }
}

/** A fault that states its size or its times has been held against the work, and did not fit. */
function isOfItsNode(one: Finding): boolean {
  const isTested = (one.acted ?? one.explainsMs ?? one.explainsCases) !== undefined
  const isListed = !one.minor && one.severity !== 'info'
  return one.subject === one.node && isListed && !isTested && !isDegradation(one) && !isFigure(one)
}

function isTimed(lead: Finding): boolean {
  return LEADS.has(lead.work?.operation) || failsInBackground(lead)
}

/** Whether requests to a service have begun to fail, and no measured work waits for them. */
function failsInBackground({ causes = [], code, minor, work }: Finding): boolean {
  const hasCaller = causes.some(({ fault }) => fault === 'nested-failing')
  return code === 'work_failing' && work?.kind === 'dependency' && !minor && !hasCaller
}

export function leadFor(finding: Finding, leads: LeadCandidates): Finding | undefined {
  return (
    timedLeadFor(finding, leads.timed) ?? suspectFor(finding, leads) ?? peculiarTo(finding, leads)
  )
}

function peculiarTo(finding: Finding, { peculiar }: LeadCandidates): Finding | undefined {
  const { causes = [], nodes = [], profile, waits } = finding
  if (!isDegradation(finding) || nodes.length !== 1) return undefined
  if (profile !== undefined || waits?.is_cause) return undefined
  const caused = new Set(causes.map(faultText))
  return peculiar.find(
    ({ effects = [], node }) =>
      node === nodes[0] && !effects.some((effect) => caused.has(faultText(effect))),
  )
}

function suspectFor(finding: Finding, { suspects }: LeadCandidates): Finding | undefined {
  const { cases, effects = [], profile, waits } = finding
  if (profile !== undefined || waits?.is_cause) return undefined
  return effects
    .flatMap((effect) => suspects.get(faultText(effect)) ?? [])
    .find(({ explainsCases }) => {
      // A fault that claims no kind of work is a lead for every kind.
      const kinds = explainsCases?.kinds ?? []
      return kinds.length === 0 || kinds.includes(cases?.kind ?? '')
    })
}

function timedLeadFor(finding: Finding, leads: readonly Finding[]): Finding | undefined {
  const { afterChange, code, effects = [], profile, since = 0, work } = finding
  if (effects.some(({ fault }) => fault === 'token-refused'))
    return leads.find(
      (one) =>
        failsInBackground(one) &&
        one.subject !== finding.subject &&
        mayHaveExpired(since - (one.since ?? 0)),
    )
  const mayQuery = KINDS.has(work?.kind) || effects.some(({ fault }) => fault === 'statements')
  if (!CODES.has(code) || !mayQuery || profile !== undefined) return undefined
  // A chain that has reached its holder leaves nothing to guess.
  if (finding.waits?.is_cause && finding.waits.end !== 'edge') return undefined
  if (afterChange !== undefined && code === 'work_failing') return undefined
  return leads.find(
    (one) => !failsInBackground(one) && Math.abs((one.since ?? 0) - since) <= TOGETHER_SECONDS,
  )
}

function mayHaveExpired(secondsWithoutRenewal: number): boolean {
  return secondsWithoutRenewal >= 0 && secondsWithoutRenewal <= TOKEN_SECONDS_MAX
}

/** The detail of a lead is the end of its own chain of waits. */
export function leadText(lead: Finding): string {
  const { detail = '', summary } = lead
  if (!isTimed(lead)) return `This may be related: ${summary}`
  const when = failsInBackground(lead) ? 'In the background' : 'Since about the same time'
  return `${when}, ${summary} ${detail}`.trim()
}

export function remedyWithLead({ nodes = [], remedy }: Finding, lead: Finding): string {
  if (failsInBackground(lead))
    return `If ${lead.subject} issues the refused tokens, repair that service first. Otherwise: ${remedy}`
  const isOfOddNode = isOfItsNode(lead) && nodes.length === 1 && nodes[0] === lead.node
  return isOfOddNode
    ? `Fix the other problem of that node first. ${lead.remedy} If this one remains: ${remedy}`
    : remedy
}
