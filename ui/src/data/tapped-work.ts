/** Watches the work of all nodes as it ends, as `mpreg tap` does. */
import type { TappedWork, TracedWork } from '../../../src/core/wire/monitoring/management-traces.ts'
import { missingSentences } from '../../../src/core/wire/monitoring/trace-wording.ts'
import { whole } from '../words.ts'
import { command, type Question } from './api.ts'
import type { FeedSource } from './feed.ts'
import { timeText } from './time-text.ts'

/** A node stops watching when it has not been asked for this long. */
const WATCH_SECONDS = 10

export function tappedWork(query: NonNullable<Question['query']>): FeedSource<TracedWork> {
  let after: TappedWork['cursors'] = {}
  let answeredAt: number | undefined
  return {
    async read(signal) {
      const tapped = await command('/traces/tap', { query, signal }, { after })
      const { cursors, lost, missing, observed_at: at, traces } = tapped
      const losses = Object.entries(lost).map(
        ([node, count]) =>
          `At ${timeText(at)}, ${node} left out ${whole(count)}, counted before filtering. Name fewer kinds of work.`,
      )
      if (answeredAt !== undefined && at - answeredAt > WATCH_SECONDS)
        losses.push(
          `Work that ended from ${timeText(answeredAt)} to ${timeText(at)} may be missing.`,
        )
      after = cursors
      answeredAt = at
      return { rows: traces, notices: missingSentences(missing, timeText), losses }
    },
  }
}
