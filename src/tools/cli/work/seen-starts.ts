/**
 * Remembers the starts of a release's nodes from one answer to the next. If all nodes keep
 * crashing, none lives long enough to take over the history of the others, so only the command sees
 * the loop.
 */

import { restartLoop } from '../../../core/telemetry/index.ts'
import type { ReleaseCheck } from '../../../core/wire/index.ts'

const STARTS_MAX = 1_000

export class SeenStarts {
  readonly #starts = new Map<string, ReleaseCheck['starts'][0]>()
  #nodes = 0

  /** Returns the answer, or a bad verdict if the starts so far are a crash loop. */
  judge(check: ReleaseCheck): ReleaseCheck {
    for (const start of check.starts) {
      const key = `${start.at} ${start.node}`
      const known = this.#starts.get(key)
      if (known === undefined ? this.#starts.size < STARTS_MAX : !known.has_stopped)
        this.#starts.set(key, start)
    }
    this.#nodes = Math.max(this.#nodes, check.asked)
    const starts = [...this.#starts.values()]
    const loop = restartLoop(starts, this.#nodes)
    if (loop === undefined || check.state === 'bad') return check
    const summary = `Release ${check.release} is bad. ${loop.summary}`
    return { ...check, state: 'bad', summary, starts, faults: [loop] }
  }
}
