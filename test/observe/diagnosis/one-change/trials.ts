/** Lists the trials of all settings and actions, and judges what the doctor has said in one. */
import { isFigure } from '../../../../src/core/wire/index.ts'
import { otherActions } from './other-actions.ts'
import { otherValues } from './other-values.ts'
import {
  CLUSTERS_OF,
  type Played,
  play,
  type Situation,
  TRAFFIC_NAMES,
  type TrafficKind,
  type Trial,
} from './play.ts'

export type Verdict = 'refused' | 'harmless' | 'named' | 'named there' | 'missed' | 'false alarm'

interface Result {
  readonly title: string
  readonly verdict: Verdict
  readonly played: Played
}

export const WRONG: readonly Verdict[] = ['missed', 'false alarm']
const UNHARMED: readonly Verdict[] = ['refused', 'harmless']
/** Changes in these sections may matter at each node that a message passes. */
const OF_THE_FABRIC = new Set(['peers', 'gossip', 'federation', 'routing'])
const IN_ONE_CLUSTER: readonly Situation[] = ['peers', 'placement', 'returns']
const MODES = [false, true].flatMap((usesLinkState) =>
  [false, true].map((usesFallback) => ({ usesLinkState, usesFallback })),
)
/** A few operations may fail while a node returns. That is no lasting harm. */
const HARM_SHARE_MIN = 0.2
const CLAIMS_FAILURE = /\bfail(s|ed|ing)?\b|do not reach|is asked for/i

export function allChanges(): Trial['change'][] {
  return [...otherValues(TRAFFIC_NAMES), ...otherActions()]
}

/** Returns each place in each situation and mode. */
export function allTrials(change: Trial['change']): Trial[] {
  const isOfQueue = 'subject' in change && change.subject === 'queue'
  return [...IN_ONE_CLUSTER, 'clusters' as const].flatMap((situation) => {
    const far = CLUSTERS_OF[situation].length - 1
    const places = situation === 'clusters' ? [0, 1, far - 1, far] : [0, far]
    const modes = situation === 'clusters' ? MODES : [{ usesLinkState: false, usesFallback: true }]
    return (isOfQueue ? [far] : places).flatMap((odd) =>
      modes.map((mode) => ({ change, situation, odd, ...mode })),
    )
  })
}

/** Returns the trials in which a change is most likely to do harm. */
function firstTrials(change: Trial['change']): Trial[] {
  const isOfFabric = 'path' in change ? OF_THE_FABRIC.has(change.section) : true
  const isOfLinkState = /link.state/.test('path' in change ? change.name : change.action)
  const isOfRoutes = 'path' in change && change.section === 'routing'
  return allTrials(change).filter(({ odd, situation, usesFallback, usesLinkState }) => {
    if (situation !== 'clusters') return situation === 'returns' && !isOfRoutes
    const isAtPlace = isOfFabric ? odd !== 4 || !isOfRoutes : odd === 4
    return isAtPlace && !usesFallback && usesLinkState === isOfLinkState
  })
}

/**
 * Runs the first trials of a change, and all others too if it does harm in any of them. Where a
 * first trial harms several kinds of traffic, it is repeated with each kind alone.
 */
export async function tryChange(change: Trial['change']): Promise<Result[]> {
  const results = new Map<string, Result>()
  const run = async (trials: readonly Trial[]): Promise<void> => {
    for (const trial of trials.filter((one) => !results.has(titleOf(one)))) {
      const [title, played] = [titleOf(trial), await play(trial)]
      results.set(title, { title, verdict: verdictOf(trial, played), played })
    }
  }
  await run(firstTrials(change))
  const isHarmless = [...results.values()].every(({ verdict }) => UNHARMED.includes(verdict))
  if (!isHarmless) await run(allTrials(change))
  for (const trial of firstTrials(change)) {
    const kinds = Object.keys(results.get(titleOf(trial))?.played.failed ?? {}) as TrafficKind[]
    if (kinds.length > 1) await run(kinds.map((only) => ({ ...trial, only })))
  }
  return [...results.values()]
}

export function changeTitle(change: Trial['change']): string {
  return 'path' in change
    ? `${change.name} = ${JSON.stringify(change.value)}`
    : `${change.subject} ${change.action} ${JSON.stringify(change.input)}`
}

export function titleOf(trial: Trial): string {
  const { change, odd, only, situation, usesFallback, usesLinkState } = trial
  const modes = [
    usesLinkState ? 'link-state' : 'path-vector',
    usesFallback ? 'fallback' : 'no fallback',
  ]
  const words = [
    situation,
    ...(situation === 'clusters' ? modes : []),
    ...(only ? [`${only}s`] : []),
  ]
  return `${changeTitle(change)} at n${odd} in ${words.join(', ')}`
}

export function verdictOf({ change, odd }: Trial, played: Played): Verdict {
  const { failed, problems, problemsThere = [], refusal } = played
  if (refusal !== undefined) return 'refused'
  const shares = Object.values(failed).map(({ share }) => share)
  if (shares.length === 0) {
    // A crossed threshold counts the last five minutes, in which a restart has failed some work.
    const claims = problems.filter((one) => one.severity !== 'info' && !isFigure(one))
    return claims.some(({ summary }) => CLAIMS_FAILURE.test(summary)) ? 'false alarm' : 'harmless'
  }
  if (Math.max(...shares) < HARM_SHARE_MIN) return 'harmless'
  // A policy is one decision, so its name says enough. `federation_config` holds many.
  const words =
    'path' in change
      ? change.name
          .split('.')
          .filter(
            (word, at, all) => all[0] !== 'federation_config' || (at === all.length - 1 && word),
          )
      : [`${change.subject} ${change.action}`]
  const textOf = ([first]: Played['problems']): string => `${first?.summary} ${first?.remedy}`
  const namesChange = (text: string): boolean => words.some((word) => text.includes(word))
  if (!new RegExp(`\\bn${odd}\\b`).test(textOf(problems))) return 'missed'
  if (namesChange(textOf(problems))) return 'named'
  // A node that is cut off cannot tell the others why. They name it, and its own doctor the rest.
  return namesChange(textOf(problemsThere)) ? 'named there' : 'missed'
}
