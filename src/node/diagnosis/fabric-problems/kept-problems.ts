/**
 * Persists problems across node restarts. Each problem is stored when it begins, changes or ends,
 * and is kept for the length of the history.
 */
import { type Cancel, type Env, maskCredentials } from '../../../core/base/index.ts'
import { intactEntries, type StateStorage } from '../../../core/storage/index.ts'
import { errorLine, type Problem } from '../../../core/wire/index.ts'
import {
  PROBLEMS_KEPT_SECONDS,
  type ProblemBook,
  readProblemId,
} from '../../../observe/diagnosis/index.ts'

export const PROBLEMS_NAMESPACE = 'problems'
/** How often ongoing problems are stored again, to record that they lasted at least until then. */
const CONFIRM_MS = 60_000
const CONFIRMED_MAX = 100

/**
 * Resolves with a stop function, which stores the latest state. Rejects with `StorageError` if the
 * stored problems cannot be read.
 * @param shared The storage of all replicas. If it is given, problems outlive this one there.
 */
export async function keepProblems(
  env: Env,
  book: ProblemBook,
  own: Pick<StateStorage, 'keys'>,
  shared?: Pick<StateStorage, 'keys'>,
): Promise<() => Promise<void>> {
  const { clock, log: root, timers } = env
  const log = root.scope('core.persistence')
  const { keys } = shared ?? own
  const read = async (storage: Pick<StateStorage, 'keys'>): Promise<Problem[]> => {
    const found = await intactEntries<Problem>(
      storage.keys,
      PROBLEMS_NAMESPACE,
      clock.wall() * 1000,
      log,
    )
    return found.map(({ value }) => value)
  }
  const stored = await read(own)
  book.restore(shared ? withoutCopies([...stored, ...(await read(shared))]) : stored)

  async function store(problem: Problem): Promise<void> {
    const expiresMs = ((problem.until ?? problem.last_at) + PROBLEMS_KEPT_SECONDS) * 1000
    try {
      await keys.put(
        PROBLEMS_NAMESPACE,
        problem.id,
        maskCredentials(JSON.stringify(problem)),
        expiresMs,
      )
    } catch (error) {
      // The problem is stored with its next change. Failing that, it is missing from the history
      // after a restart.
      if (log.debugOn) log.debug(`a problem was not stored id=${problem.id}: ${errorLine(error)}`)
    }
  }

  const confirm = (): Promise<unknown> =>
    Promise.all(book.present().slice(0, CONFIRMED_MAX).map(store))
  const stops: readonly Cancel[] = [
    book.observe((problem) => void store(problem)),
    timers.every(CONFIRM_MS, () => confirm()),
  ]
  return async () => {
    for (const stop of stops) stop()
    await confirm()
  }
}

/** Replicas that notice a problem at different times give it different ids. The first is kept. */
function withoutCopies(problems: readonly Problem[]): Problem[] {
  const oldestFirst = problems.toSorted((a, b) => a.since - b.since)
  const alike = Map.groupBy(oldestFirst, ({ id }) => readProblemId(id)?.idPrefix ?? id)
  return [...alike.values()].flatMap((some) => {
    const distinct: Problem[] = []
    for (const one of some) {
      const isCopy = one.since <= (distinct.at(-1)?.last_at ?? Number.NEGATIVE_INFINITY)
      distinct.push(isCopy ? joined(distinct.pop() as Problem, one) : one)
    }
    return distinct
  })
}

function joined(first: Problem, copy: Problem): Problem {
  const latest = copy.last_at > first.last_at ? copy : first
  const traces = first.traces ?? copy.traces
  return { ...latest, id: first.id, since: first.since, ...(traces && { traces }) }
}
