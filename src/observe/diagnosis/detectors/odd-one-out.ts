/** Directs the advice to the one node, release or sender that is bad while its peers are not. */
import { withoutDoubt } from '../../../core/telemetry/index.ts'
import { type Degradation, effectOf } from './degradation.ts'
import { isAskedFor, isRequester } from './slices.ts'
import { callerText } from './wording.ts'

/** The others count as unaffected if their level is at most this share of the bad one. */
const OTHERS_SHARE_MAX = 0.25

/** Puts the contrast before the advice for the symptom, which then has a lead. */
export function withOddOneOut(degradation: Degradation, remedy: string): string {
  const lead = oddOneOutText(degradation)
  return lead === undefined ? remedy : `${lead} ${withoutDoubt(remedy)}`
}

function oddOneOutText(degradation: Degradation): string | undefined {
  const { change, levels, reading, scope, series } = degradation
  const isBad = ['failing', 'losing', 'slow'].includes(effectOf(degradation))
  const isOdd = (levels.others ?? levels.now) <= OTHERS_SHARE_MAX * levels.now
  if (scope === undefined || reading !== undefined || !isBad || !isOdd) return undefined
  const { label, value } = scope
  const isDependency = series.kind === 'dependency'
  if (label === 'service' && !isAskedFor(series))
    return `Other services are not affected, so look at what differs in ${value}.`
  if (isRequester(label, series)) {
    const sender = label === 'caller' ? callerText(value, degradation) : `${label} '${value}'`
    return `Other senders are not affected, so look at what ${sender} ${isDependency ? `asks of ${series.name}` : 'sends'}.`
  }
  // The advice to undo the change already points at it.
  if (label === 'release' || label === 'version')
    return change === undefined
      ? `Other ${label}s are not affected, so look at what differs in ${label} ${value}.`
      : undefined
  const others = label === 'program' ? 'programs' : 'nodes'
  return isDependency
    ? `Other ${others} are not affected, so look at ${value} and its connection to ${series.name}.`
    : `Other ${others} are not affected, so look at what differs on ${value}.`
}
