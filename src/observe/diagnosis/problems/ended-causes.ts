/**
 * Remembers the findings of rules for a while after they have ended. A detector needs several
 * intervals, so it may report the failures of a short outage only when that outage is over.
 */
import { type Finding, faultText, vagueness } from '../../../core/telemetry/index.ts'
import { rootCauses } from '../causes/root-causes.ts'
import { findingId } from './problem-id.ts'

interface Seen {
  readonly finding: Finding
  /** When it was last reported, in Unix seconds. */
  readonly at: number
}

const KEPT_SECONDS = 300
/** If there are more, those that ended first are forgotten. */
const CAUSES_MAX = 500

export class EndedCauses {
  /** The ongoing and the ended causes by finding id, the most recently reported last. */
  #seen = new Map<string, Seen>()

  /**
   * Takes all current findings, and returns those that an ended cause explains. Each has the
   * time at which that cause was last reported.
   * @param now Unix seconds.
   */
  update(findings: readonly Finding[], now: number): Seen[] {
    const causes = findings.filter((one) => vagueness(one) === 0 && one.causes?.length)
    const ongoing = new Map(causes.map((finding) => [findingId(finding), { finding, at: now }]))
    const ended = new Map(
      [...this.#seen].filter(([id, { at }]) => !ongoing.has(id) && now - at <= KEPT_SECONDS),
    )
    this.#seen = new Map([...ended, ...ongoing].slice(-CAUSES_MAX))
    if (ended.size === 0) return []
    const effects = new Set(findings.flatMap(effectsOf))
    const fitting = [...ended.values()]
      .map(({ finding }) => finding)
      .filter((finding) => finding.causes?.some((fault) => effects.has(faultText(fault))))
    if (fitting.length === 0) return []
    return rootCauses([...findings, ...fitting]).flatMap(({ consequences, finding: root }) => {
      const at = ended.get(findingId(root))?.at
      return at === undefined ? [] : consequences.map((finding) => ({ finding, at }))
    })
  }
}

function effectsOf({ effects = [], parts = [] }: Finding): string[] {
  return [...effects, ...parts.map(({ effect }) => effect)].map(faultText)
}
