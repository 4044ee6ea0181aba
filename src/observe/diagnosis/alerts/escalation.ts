/**
 * Escalation notifies further channels if an alert is still unacknowledged after 5, 15, 30 and 60
 * minutes.
 */
import type { Cancel, Timers } from '../../../core/base/index.ts'
import type { EscalationLevel, EscalationPolicy } from '../../../core/telemetry/index.ts'
import { ESCALATION_LEVELS, ESCALATION_MINUTES } from '../../../core/telemetry/index.ts'

export type Escalations = ReturnType<typeof createEscalations>

/** Maximum number of alerts with pending escalations. */
const SUBJECTS_MAX = 1_000

export function createEscalations(timers: Timers, maxSeconds: number) {
  /** The pending escalation levels of each alert or aggregate. */
  const subjects = new Map<string, Map<EscalationLevel, Cancel>>()

  /** Cancels the escalation of an alert or aggregate that was acknowledged or resolved. */
  function cancel(subjectId: string): void {
    const levels = subjects.get(subjectId)
    if (levels === undefined) return
    for (const cancelLevel of levels.values()) cancelLevel()
    subjects.delete(subjectId)
  }

  return {
    /**
     * Schedules a call of `notify` for each level of the policy except `immediate`, replacing any
     * earlier schedule for `subjectId`. Returns false if too many alerts are already escalating.
     */
    schedule(
      subjectId: string,
      policy: EscalationPolicy,
      notify: (level: EscalationLevel, channels: readonly string[]) => void,
    ): boolean {
      cancel(subjectId)
      const due = ESCALATION_LEVELS.filter((level) => {
        const seconds = ESCALATION_MINUTES[level] * 60
        return seconds > 0 && seconds <= maxSeconds && policy.escalation_levels[level] !== undefined
      })
      if (due.length === 0) return true
      if (subjects.size >= SUBJECTS_MAX) return false
      const levels = new Map<EscalationLevel, Cancel>()
      for (const level of due) {
        const fire = (): void => {
          levels.delete(level)
          if (levels.size === 0) subjects.delete(subjectId)
          notify(level, channelsOf(policy, level))
        }
        levels.set(level, timers.after(ESCALATION_MINUTES[level] * 60_000, fire))
      }
      subjects.set(subjectId, levels)
      return true
    },
    cancel,
    stop() {
      for (const subjectId of [...subjects.keys()]) cancel(subjectId)
    },
  }
}

/**
 * Returns the channels of a level. A level with an empty list uses the default channels, and a
 * level that the policy omits has none.
 */
export function channelsOf(policy: EscalationPolicy, level: EscalationLevel): readonly string[] {
  const channels = policy.escalation_levels[level]
  return channels?.length === 0 ? policy.default_channels : (channels ?? [])
}

/** Returns the channels of all levels that an alert reaches within this time. */
export function channelsAfter(policy: EscalationPolicy, seconds: number): readonly string[] {
  return ESCALATION_LEVELS.filter((level) => ESCALATION_MINUTES[level] * 60 <= seconds).flatMap(
    (level) => channelsOf(policy, level),
  )
}
