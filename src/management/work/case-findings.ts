/**
 * Adds a sentence to each finding whose bad cases clearly differ from the good ones. Findings reach
 * all readers and the alert channels, so they name an attribute of the application, but not its
 * value. Only this node's cases are compared, so that a fault adds no requests between nodes.
 */
import type { Clock } from '../../base/index.ts'
import type { WorkViews } from '../../http-api/index.ts'
import { type Finding, findingKey } from '../../telemetry/index.ts'
import { type CaseDifference, FIRST_RELEASE } from '../../wire/index.ts'

interface Inquiry {
  attempts: number
  nextAtMs: number
  sentence?: string | undefined
}

const INQUIRIES_MAX = 10
/** A young problem has few cases. The pause before the next comparison grows by this each time. */
const RETRY_MS = 5_000
const RETRY_MS_MAX = 120_000
/** A finding that does not know its onset is about this much time. */
const RECENT_SECONDS = 300

export class CaseFindings {
  readonly #clock: Clock
  readonly #work: Pick<WorkViews, 'cases'>
  #inquiries = new Map<string, Inquiry>()

  constructor(clock: Clock, work: Pick<WorkViews, 'cases'>) {
    this.#clock = clock
    this.#work = work
  }

  /**
   * Takes all current findings. The comparison is asynchronous, so a later call adds the sentence.
   */
  attach(findings: readonly Finding[]): Finding[] {
    const known = this.#inquiries
    this.#inquiries = new Map()
    return findings.map((finding) => {
      const { badCases } = finding
      if (badCases === undefined || this.#inquiries.size >= INQUIRIES_MAX) return finding
      const key = findingKey(finding)
      const inquiry = known.get(key) ?? { attempts: 0, nextAtMs: this.#clock.monotonic() }
      this.#inquiries.set(key, inquiry)
      if (this.#clock.monotonic() >= inquiry.nextAtMs) this.#compare(finding, badCases, inquiry)
      if (inquiry.sentence === undefined) return finding
      const { detail = '', unexplained: _, ...rest } = finding
      return { ...rest, detail: `${detail} ${inquiry.sentence}`.trim() }
    })
  }

  #compare(
    { since, summary }: Finding,
    { symptom, ...subject }: NonNullable<Finding['badCases']>,
    inquiry: Inquiry,
  ): void {
    const until = this.#clock.wall()
    const pauseMs = Math.min(RETRY_MS_MAX, RETRY_MS * ++inquiry.attempts)
    inquiry.nextAtMs = this.#clock.monotonic() + pauseMs
    this.#work
      .cases(subject, { since: since ?? until - RECENT_SECONDS, until }, false, symptom)
      .then(({ differences }) => {
        const clear = differences.filter(({ is_clear }) => is_clear)
        // The numbers of an earlier sentence stay, so that the problem's text does not keep
        // changing.
        const sentence = newsAmong(clear, summary)?.summary
        const claimOf = (text?: string) => text?.slice(0, text.lastIndexOf(' ('))
        if (differences.length > 0 && claimOf(sentence) !== claimOf(inquiry.sentence))
          inquiry.sentence = sentence
      })
      // The finding is still true without the sentence.
      .catch(() => {})
  }
}

/** The detectors judge the labels of rows on all operations, which is better than on a sample. */
function newsAmong(clear: readonly CaseDifference[], summary: string): CaseDifference | undefined {
  return clear.find(({ name, source, value }) => {
    if (source !== 'work') return true
    if (name === 'key') return !summary.includes(`'${value}'`)
    const isOnIt = clear.some((one) => one.name === 'release' && one.value === value)
    return name === FIRST_RELEASE && !isOnIt
  })
}
