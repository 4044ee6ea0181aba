/**
 * The one interface for waits and their holders. Each part of a node that can be waited for adds a
 * source, which says who has that thing and since when. Sources are read only on request.
 */
import { type Cancel, describeThrown, type Env, withTimeLimit } from '../../base/index.ts'
import type { WaitFacts, WaitQuestion } from './activity.ts'
import { WaitReport } from './wait-report.ts'

export interface WaitSource {
  /** Whether every node of the cluster would give the same answer, from their database. */
  readonly isShared?: boolean
  /** Reports the activities that are open now. */
  report?(report: WaitReport): void | Promise<void>
  /** Reports the holders of some things, for a source that has too many to report them all. */
  lookUp?(report: WaitReport, ids: readonly string[]): void | Promise<void>
}

/** The node that asks waits for two seconds. */
const SOURCE_MS_MAX = 1_500
export const WANTED_MAX = 50

export class WaitSources {
  readonly #env: Env
  readonly #sources = new Set<WaitSource>()
  /** These are not asked again until they have answered, so that requests cannot pile up. */
  readonly #overdue = new Set<WaitSource>()

  constructor(env: Env) {
    this.#env = env
  }

  add(source: WaitSource): Cancel {
    this.#sources.add(source)
    return () => void this.#sources.delete(source)
  }

  /** Never rejects. A source that fails or hangs contributes what it has reported by then. */
  async read(nodeId: string, { wanted, with_shared }: WaitQuestion): Promise<WaitFacts> {
    const report = new WaitReport(nodeId, this.#env.clock)
    const asked = [...this.#sources].filter(({ isShared }) => with_shared || !isShared)
    const answers = await Promise.all(
      asked.map((source) => this.#ask(source, report, wanted?.slice(0, WANTED_MAX))),
    )
    if (answers.includes(false)) report.markPartial()
    return report.finish()
  }

  /** Resolves with whether the source has answered in time. */
  async #ask(source: WaitSource, report: WaitReport, wanted?: readonly string[]): Promise<boolean> {
    if (this.#overdue.has(source)) return false
    try {
      const answer =
        wanted === undefined ? source.report?.(report) : source.lookUp?.(report, wanted)
      if (answer === undefined) return true
      const timedOut = (): Error => {
        this.#overdue.add(source)
        return new Error('it did not answer in time')
      }
      const settled = answer.finally(() => this.#overdue.delete(source))
      await withTimeLimit(this.#env.timers, SOURCE_MS_MAX, () => settled, timedOut)
      return true
    } catch (error) {
      const { message } = describeThrown(error)
      this.#env.log.scope('fabric.monitoring').debug(`a source of waits failed: ${message}`)
      return false
    }
  }
}
