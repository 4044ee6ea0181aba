/**
 * Notices that a release has renamed a step, whose old name must not be reported as stopped. Only
 * the judge of a workflow sees all of its steps, so it sends the judge of the step an entry.
 */
import { callerLabel } from '../../../core/base/index.ts'
import { WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import type { WorkChange } from '../../../core/wire/index.ts'
import { type Entry, NOTHING } from '../accounts/entries.ts'
import type { Ledger } from '../accounts/ledger.ts'
import { type Books, linesIn, per } from '../accounts/sheet.ts'
import { changeOf } from '../accounts/time.ts'

/** The operation of that entry. */
export const RENAMED = 'renamed'

const ROLLOUT_SECONDS = 600
/** Both are fewer than the operations that must be missing before a stop is reported. */
const RUNS_MIN = 12
const MISSING_MIN = 8

/** Returns the interval in which the latest release first started, if that was recently. */
export function recentRollout(changes: readonly WorkChange[], now: number): number | undefined {
  const starts = changes.filter(({ kind }) => kind === 'release').sort((a, b) => a.at - b.at)
  const first = starts.find(({ labels }) => labels.release === starts.at(-1)?.labels.release)
  if (first === undefined || now - first.at > ROLLOUT_SECONDS) return undefined
  return first.at - (first.at % WORK_INTERVAL_SECONDS)
}

/** @param ledger That of a workflow. */
export function renamedSteps(ledger: Ledger, rolloutAt: number): Entry[] {
  const { before } = ledger.booksSince(rolloutAt, undefined)
  return renamesIn({ before, now: ledger.latestWith(RUNS_MIN) })
}

function renamesIn(books: Books): Entry[] {
  const { count, failures } = books.now.own(undefined)
  const steps = linesIn(books, ({ kind }) => kind === 'step').map((line) => ({
    line,
    ...changeOf(books, (sheet) => {
      const sums = sheet.sumsOf(line)
      return per(sums.count - sums.failures, sheet.own(undefined).count)
    }),
  }))
  const gone = steps.filter(
    ({ before, line }) =>
      books.now.sumsOf(line).count === 0 && before * (count - failures) >= MISSING_MIN,
  )
  // A handover during the rollout can move the first attempts of a new step into the past.
  const added = steps.filter(({ before, now }) => before < now / 10)
  added.sort((a, b) => b.now - a.now)
  gone.sort((a, b) => b.before - a.before)
  // Unless each has a successor that runs about as often, it is not known which one was dropped.
  if (gone.some(({ before }, place) => (added[place]?.now ?? 0) < before / 2)) return []
  return gone.map(({ line: { kind, name } }) => ({
    of: callerLabel({ kind, name }),
    line: { kind, name, operation: RENAMED },
    sums: NOTHING,
  }))
}
