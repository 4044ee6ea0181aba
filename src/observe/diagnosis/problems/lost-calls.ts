/**
 * Charges the calls that keep failing at a node to the finding that explains them. A rule says only
 * why calls fail, so it needs no knowledge of how many do.
 */
import { type Finding, faults, findingKey, type Harm } from '../../../core/telemetry/index.ts'
import { isFigure } from '../../../core/wire/index.ts'
import type { FailureStreak } from '../../recording/index.ts'
import { causesAmong } from '../causes/finding-walk.ts'

/** All calls of a function also fail for a moment while its only node restarts. */
const STREAK_SECONDS_MIN = 20

/** @param findings The findings of the node at which the calls have failed. */
export function withLostCalls(
  findings: readonly Finding[],
  streaks: readonly FailureStreak[],
  nodeId: string,
): readonly Finding[] {
  const lasting = streaks.filter(({ lastAt, since }) => lastAt - since >= STREAK_SECONDS_MIN)
  if (lasting.length === 0 || findings.length === 0) return findings
  const effects = new Map(lasting.map((streak) => [streak, asEffect(streak, nodeId)]))
  const all = [...findings, ...effects.values()]
  const causeOf = causesAmong(new Map(all.map((one) => [findingKey(one), one])).values())
  // An unknown name is no typo if another finding, such as a refused link, explains it.
  const isExplained = (one: Finding): boolean => one.code === 'function_unknown' && causeOf.has(one)
  const harms = new Map<string, Harm>()
  for (const [{ count, isDoubtful, lastAt, name, since }, effect] of effects) {
    // If only another node knows the cause, the alert about these calls leads to it.
    const alert = findings.find((one) => isFigure(one) && isAlertAbout(one, name))
    const cause = causeOf.get(effect) ?? alert
    if (cause === undefined || (isDoubtful && !isExplained(cause))) continue
    const key = findingKey(cause)
    if (count > (harms.get(key)?.count ?? 0))
      harms.set(key, { share: 1, count, seconds: lastAt - since, isOfOneNode: true })
  }
  return findings.map((one) => {
    const harm = one.harm ?? harms.get(findingKey(one))
    return harm === one.harm ? one : { ...one, harm }
  })
}

/** Returns a finding that is never reported. It only lets the rules of causality pick a cause. */
function asEffect({ count, lastAt, name }: FailureStreak, node: string): Finding {
  return {
    ...{ code: 'calls_lost', severity: 'info', node, subject: name, subjects: [] },
    ...{ summary: '', evidence: [], remedy: '', command: '' },
    effects: [faults.callsFailing(name), faults.failing({ kind: 'call', name })],
    cases: { count },
    seenAt: [lastAt],
  }
}

function isAlertAbout({ severity, subjects }: Finding, name: string): boolean {
  return severity !== 'info' && subjects.some(({ id, kind }) => kind === 'function' && id === name)
}
