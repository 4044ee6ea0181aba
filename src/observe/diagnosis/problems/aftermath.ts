/**
 * Tells the findings that only remain of a cause which has ended from those that go on without it.
 * Metrics cover the last few minutes, so if nothing has failed since the cause ended, an alert is
 * over too. Likewise, a node that was cut off reports old failures when it returns.
 */
import { type Finding, vagueness, WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import { isDegradation } from '../../../core/wire/index.ts'
import type { RootCause } from '../causes/root-causes.ts'
import { EndedCauses } from './ended-causes.ts'
import { findingId } from './problem-id.ts'

interface Explanation {
  /** When the cause was last at work, in Unix seconds. */
  readonly at: number
  /** The finding id of the cause, if that only acts for moments, as a stall does. */
  readonly intermittent?: string
  /** When the finding was first seen without that cause. */
  aloneAt?: number
}

/**
 * Failures within this time after a cause has ended are still attributed to it: calls were in
 * flight, and checks run only every few seconds.
 */
const AFTERMATH_SECONDS = 10
/** The judge of a better cause may report the same interval this much later. */
const JUDGES_APART_SECONDS = 3
/** No metric looks back further than this. */
const KEPT_SECONDS = 300

/** All times are Unix seconds. */
export class Aftermath {
  /** The latest explanation of each finding, by finding id. */
  readonly #explanations = new Map<string, Explanation>()
  readonly #endedCauses = new EndedCauses()
  /** When each node was last unreachable. */
  readonly #unreachableAt = new Map<string, number>()
  /** The ids of the intermittent faults that are being reported. */
  #intermittent: ReadonlySet<string> = new Set()

  /** Takes all current findings, and their root causes. */
  update(findings: readonly Finding[], roots: readonly RootCause[], now: number): void {
    const explanations = this.#explanations
    for (const { consequences, finding: cause } of roots)
      for (const one of consequences) explanations.set(findingId(one), explanation(cause, one, now))
    for (const { at, finding } of this.#endedCauses.update(findings, now)) {
      const id = findingId(finding)
      if (at > (explanations.get(id)?.at ?? 0)) explanations.set(id, { at })
    }
    for (const { refutedBy = [] } of findings)
      for (const id of refutedBy) this.#unreachableAt.set(id, now)
    this.#intermittent = new Set(findings.filter(({ acted }) => acted).map(findingId))
    for (const [id, { at }] of explanations) if (now - at > KEPT_SECONDS) explanations.delete(id)
    for (const [id, at] of this.#unreachableAt)
      if (now - at > KEPT_SECONDS) this.#unreachableAt.delete(id)
  }

  /** @param finding A finding that no other explains at present. */
  includes(finding: Finding, now: number): boolean {
    const known = this.#explanations.get(findingId(finding))
    if (known !== undefined) known.aloneAt ??= now
    const { aloneAt = now, at = Number.NEGATIVE_INFINITY, intermittent = '' } = known ?? {}
    // A state such as a full pool needs a moment to recover, and a reading lasts for its interval.
    const readSeconds = finding.code === 'limit_near' ? WORK_INTERVAL_SECONDS : 0
    if (vagueness(finding) === 0) return now <= at + AFTERMATH_SECONDS + readSeconds
    const { seenAt = [] } = finding
    const lastAt = seenAt.length === 0 ? now : Math.max(...seenAt)
    const endedAt = Math.max(at, this.#unreachableAt.get(finding.node) ?? 0)
    if (!isDegradation(finding)) return lastAt <= endedAt + AFTERMATH_SECONDS
    // The supposed cause is still known, but newer measurements no longer fit it.
    const isRefuted =
      this.#intermittent.has(intermittent) &&
      now - aloneAt >= JUDGES_APART_SECONDS &&
      now - lastAt <= WORK_INTERVAL_SECONDS
    // A degradation is dated by the end of the interval in which it was measured.
    return !isRefuted && lastAt <= endedAt + AFTERMATH_SECONDS + WORK_INTERVAL_SECONDS
  }
}

/** A stall is reported for minutes, but it has ended as a cause with its last period. */
function explanation(cause: Finding, effect: Finding, now: number): Explanation {
  const { acted = [] } = cause
  if (acted.length === 0 || !isDegradation(effect)) return { at: now }
  const at = Math.min(now, Math.max(...acted.map(({ until }) => until)))
  return { at, intermittent: findingId(cause) }
}
