/**
 * Schedules the looks with which a node follows up on its findings. A look asks other nodes, so
 * only one runs at a time, and its result is kept for as long as the finding lasts.
 */
import type { Env } from '../../../core/base/index.ts'
import { type Finding, findingKey } from '../../../core/telemetry/index.ts'

/** Further findings are reported without a look. */
const INQUIRIES_MAX = 100
/** A finding may vanish for this long, as when a holder times out, and keep its inquiry. */
const ABSENT_MS_MAX = 30_000

/** `nextAtMs` is the monotonic time of an inquiry's next look. Each look must advance it. */
export class Inquiries<Inquiry extends { readonly nextAtMs: number }> {
  readonly #env: Env
  readonly #activity: string
  readonly #known = new Map<string, { readonly inquiry: Inquiry; readonly seenMs: number }>()
  #state: 'idle' | 'looking' | 'stopped' = 'idle'

  /** @param activity What a look does, for the log. */
  constructor(env: Env, activity: string) {
    this.#env = env
    this.#activity = activity
  }

  /**
   * Takes all current findings, and returns the inquiries of those that have one.
   * @param inquiryOf Begins or continues an inquiry, or returns undefined if none is needed.
   */
  update(
    findings: readonly Finding[],
    inquiryOf: (finding: Finding, earlier: Inquiry | undefined) => Inquiry | undefined,
  ): Map<Finding, Inquiry> {
    const seenMs = this.#env.clock.monotonic()
    const known = this.#known
    for (const [key, one] of known) if (seenMs - one.seenMs > ABSENT_MS_MAX) known.delete(key)
    const present = new Map<Finding, Inquiry>()
    for (const finding of findings) {
      const key = findingKey(finding)
      if (!known.has(key) && known.size >= INQUIRIES_MAX) continue
      const inquiry = inquiryOf(finding, known.get(key)?.inquiry)
      if (inquiry === undefined) continue
      known.set(key, { inquiry, seenMs })
      present.set(finding, inquiry)
    }
    return present
  }

  /** No inquiry is due while a look is under way. */
  isDue({ nextAtMs }: Inquiry): boolean {
    return this.#state === 'idle' && nextAtMs <= this.#env.clock.monotonic()
  }

  /** @param onResult Is called after a look that has succeeded, unless the node has stopped. */
  async look(take: () => Promise<void>, onResult?: () => void): Promise<void> {
    this.#state = 'looking'
    try {
      await take()
      if (this.#state === 'looking') onResult?.()
    } catch (error) {
      this.#env.log.scope('fabric.monitoring').error(`${this.#activity} failed`, error)
    }
    if (this.#state === 'looking') this.#state = 'idle'
  }

  stop(): void {
    this.#state = 'stopped'
  }
}
