/** Gives a changing list of findings a version, so that a node that has it is not sent it again. */
import { type Clock, hash64 } from '../../../core/base/index.ts'
import { type Finding, faultText } from '../../../core/telemetry/index.ts'

/** How stale the numbers in the findings' text may become: a minimum, and a time per finding. */
const FIGURES_STAND_MS = 15_000
const FIGURES_STAND_EACH_MS = 1_000
const FIGURES = /[\d.,]+/g

export class FindingsVersion {
  readonly #clock: Clock
  readonly #instance: string
  #count = 0
  #meaning = ''
  #figures = ''
  #figuresUntilMs = Number.NEGATIVE_INFINITY

  constructor(clock: Clock) {
    this.#clock = clock
    this.#instance = clock.wall().toString(36)
  }

  /**
   * A change in what the findings say is a new version at once. The numbers in their text change
   * constantly, so they count only after a delay that grows with the number of findings.
   * @param outline Anything else whose change counts at once.
   * @param details Anything else whose change counts after that delay.
   */
  of(findings: readonly Finding[], outline?: unknown, details?: unknown): string {
    const nowMs = this.#clock.monotonic()
    const meaning = digestOf([findings.map(meaningOf), outline])
    const texts = findings.map(({ evidence, summary }) => [summary, evidence])
    const figures = digestOf([texts, details])
    if (meaning !== this.#meaning || (figures !== this.#figures && nowMs >= this.#figuresUntilMs)) {
      this.#count++
      this.#meaning = meaning
      this.#figures = figures
      this.#figuresUntilMs =
        nowMs + Math.max(FIGURES_STAND_MS, findings.length * FIGURES_STAND_EACH_MS)
    }
    return `${this.#instance}.${this.#count}`
  }
}

/** The texts themselves are not kept, because an erasure could not reach them. */
function digestOf(value: unknown): string {
  return hash64(JSON.stringify(value)).join()
}

function meaningOf(finding: Finding): unknown[] {
  const { acknowledged, causes, code, minor, origin, profile, severity, subject, summary } = finding
  return [
    ...[code, severity, subject, minor, profile, origin, causes?.map(faultText)],
    ...[acknowledged?.at, finding.withdrawnAt, finding.waits?.at, summary.replace(FIGURES, '')],
  ]
}
