/**
 * Walks over the accounts of the history, with the steps that the list of problems takes too. The
 * shares multiply on the way, so the chain ends where no step has half of the first effect.
 */
import { callerLabel } from '../../../core/base/index.ts'
import type { FindingPart } from '../../../core/telemetry/index.ts'
import { type Comparison, type Lead, type Link, type Term, workOf } from '../accounts/comparison.ts'
import { amountOf } from '../accounts/effects.ts'
import { linkOf } from '../accounts/links.ts'
import { growthOf } from '../accounts/time.ts'
import { degradationIn, leadsAt } from './history-leads.ts'
import { stepsOf } from './steps.ts'
import { CAUSE_SHARE_MIN, pathFrom, walk } from './walk.ts'

interface Stop {
  readonly lead: Lead
  readonly link: Link
  /** The part of the first effect that it stands for. */
  readonly whole: number
}

const LINKS_MAX = 16
const OF_SAME_WORK: ReadonlySet<string | undefined> = new Set(['own', 'load'])

export function chainFrom(comparison: Comparison, first: Lead): Link[] {
  const stops = new Map<string, Stop | undefined>()
  const stopAt = (lead: Lead, whole: number): Stop | undefined =>
    stops.getOrInsertComputed(keyOf(lead), () => {
      const link = linkOf(comparison, lead)
      return link && { lead, link: withCauses(link, whole), whole }
    })
  const start = stopAt(first, 1)
  if (start === undefined) return []
  const causeOf = walk([start], {
    stepsFrom: (stop: Stop) => stepsFrom(comparison, stop),
    endsOf: (step, from) =>
      leadsAt(comparison, step, from.lead)
        .values()
        .filter((lead) => isRepresentative(comparison, from, lead))
        .flatMap((lead) => {
          const stop = stopAt(lead, lead.measure === 'running' ? from.whole : step.share)
          return stop ? [stop] : []
        }),
  })
  return pathFrom(start, causeOf)
    .slice(0, LINKS_MAX)
    .map(({ link }) => link)
}

/** A step to another account of the same work comes first, because that account shows its terms. */
function stepsFrom(comparison: Comparison, { link, whole }: Stop): FindingPart[] {
  return stepsOf(degradationIn(comparison, link))
    .map((step) => ({ ...step, share: whole * step.share }))
    .filter(({ share }) => share >= CAUSE_SHARE_MIN)
    .sort((a, b) => Number(OF_SAME_WORK.has(b.of)) - Number(OF_SAME_WORK.has(a.of)))
}

/** @param whole The part of the first effect that this account stands for. */
export function withCauses(link: Link, whole: number): Link {
  const isRepeated = ({ grew_by, share }: Term) => grew_by === 'count' && share >= 0.05
  const repeated = link.terms.filter(isRepeated).reduce((sum, { share }) => sum + share, 0)
  const isCause = (term: Term, at: number) =>
    isRepeated(term)
      ? whole * repeated >= CAUSE_SHARE_MIN
      : at === 0 && term.is !== 'rest' && whole * term.share >= CAUSE_SHARE_MIN
  return {
    ...link,
    terms: link.terms.map((term, at) => ({ ...term, is_cause: isCause(term, at) })),
  }
}

/**
 * The account of a child covers all its callers. It speaks for one caller if the child has changed
 * alike for all of them, or if that caller has most of the change.
 */
function isRepresentative(comparison: Comparison, { lead, link }: Stop, child: Lead): boolean {
  const term = link.terms.find(
    ({ work }) => work && keyOf({ work: workOf(work), measure: lead.measure }) === keyOf(child),
  )
  if (term === undefined) return true
  const units = ({ work }: Lead) => comparison.booksOf(work).now.own(work.operation).count
  const growth = growthOf(amountOf(comparison, child))
  const uses = comparison.booksOf(lead.work).now.sumsOf({ ...child.work, isChild: true }).count
  const added = growthOf(term.amount) * units(lead)
  return growth > 0 && (growth * uses <= 4 * added || growth * units(child) <= 2 * added)
}

function keyOf({ measure, work }: Lead): string {
  return `${measure} ${work.operation} ${callerLabel(work)}`
}
