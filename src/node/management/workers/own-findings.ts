/**
 * Every replica judges the workers, but each finding needs one owner, or each replica would send
 * its alert. The others learn of it from the owner, like any finding of another node.
 */
import { type Finding, findingKey } from '../../../core/telemetry/index.ts'

export interface OtherJudges {
  /** Whether another replica is the owner. That is the one with the archive of ended replicas. */
  hasOwner(): boolean
  /**
   * Whether another node reports this finding. One without a channel does not count if this node
   * has one.
   */
  reports(finding: Finding): boolean
}

/** An owner that is silent for this long does not judge workers, or has no channel. */
const STAND_IN_SECONDS = 60

export class OwnFindings {
  readonly #others: OtherJudges
  /** By the key of each finding, since when no other node has reported it, in Unix seconds. */
  #unreportedSince = new Map<string, number>()
  #taken = new Set<string>()

  constructor(others: OtherJudges) {
    this.#others = others
  }

  /** Takes all current findings, and returns those that this node reports. */
  among(found: readonly Finding[], now: number): readonly Finding[] {
    const before = this.#unreportedSince
    // Two nodes that stand in must not both give way, so each keeps what it has taken.
    const unreported = found.filter(
      (one) => this.#taken.has(findingKey(one)) || !this.#others.reports(one),
    )
    const keys = unreported.map(findingKey)
    this.#unreportedSince = new Map(keys.map((key) => [key, before.get(key) ?? now]))
    this.#taken = new Set(keys.filter((key) => now - (before.get(key) ?? now) >= STAND_IN_SECONDS))
    return this.#others.hasOwner() ? found.filter((one) => this.#taken.has(findingKey(one))) : found
  }
}
