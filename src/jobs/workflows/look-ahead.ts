/**
 * Finds out what a wait that has lost a race should do with a signal. Dry runs with and without the
 * signal look ahead for a later wait, because the work of a step may read what a listener has
 * stored, and nothing can take that back.
 */
import { DryRun, ROUNDS_MAX, type Start } from './dry-run.ts'
import type { Execution } from './execution.ts'
import type { PlacedSignal } from './history.ts'
import type { Listening } from './open-step.ts'
import { goesOnOver } from './unheard-signals.ts'

/**
 * The results that a dry run assumes for the steps ahead. Each gets the result of the step's latest
 * round, if it is in a loop.
 */
const STAND_INS: readonly ((earlier: unknown) => unknown)[] = [
  (earlier) => earlier,
  (earlier) => earlier ?? anything(),
  () => undefined,
]

/** @param signal The oldest unused one of its name, which no open wait wants. */
export async function listeningOf(
  wait: string,
  signal: PlacedSignal,
  original: Execution,
  start: Start,
): Promise<Listening> {
  for (const standIn of STAND_INS) {
    const dryRun = () => new DryRun(original, { standIn })
    const listening = await lookAhead(wait, signal, [dryRun(), dryRun()], start)
    if (listening !== 'listens') return listening
  }
  return 'listens'
}

async function lookAhead(
  wait: string,
  signal: PlacedSignal,
  [given, without]: [DryRun, DryRun],
  start: Start,
): Promise<Listening> {
  try {
    await start(given)
    await given.behaviour(wait)
    if (!given.give(wait, signal.place) || (await given.revivesLoser())) return 'revives'
    await start(without)
    await without.behaviour(wait)
    return await compareAhead(signal, given, without)
  } finally {
    given.close()
    without.close()
  }
}

async function compareAhead(
  signal: PlacedSignal,
  given: DryRun,
  without: DryRun,
): Promise<Listening> {
  for (let round = 0; round < ROUNDS_MAX; round++) {
    const followers = await given.follow()
    if ((await given.behaviour()) !== (await without.behaviour())) {
      const revives = [...followers].some(([name, is]) => is === 'lost' && !without.find(name))
      return revives ? 'revives' : 'listens'
    }
    if (goesOnOver(signal, without.ending) || (await without.waits.probeNewest(signal.name)))
      return { leavesUntil: await lastWaitAhead(signal.name, without) }
    const next = await without.stepsThatMayEnd()
    if (next.length === 0 || without.root.hasEnded) break
    for (const dry of [given, without]) for (const { name } of next) dry.give(name, undefined)
  }
  return 'listens'
}

/** Looks as far as it may, so that a loop of waits does not need dry runs for each signal. */
async function lastWaitAhead(signal: string, dry: DryRun): Promise<string | undefined> {
  let last: string | undefined
  for (let round = 0; round < ROUNDS_MAX && !dry.root.hasEnded; round++) {
    last = (await dry.waits.probeNewest(signal))?.name ?? last
    const next = await dry.stepsThatMayEnd()
    if (next.length === 0) break
    for (const { name } of next) dry.give(name, undefined)
    await dry.behaviour()
  }
  return last
}

/** Returns an empty list that has every property, down to a depth at which a loop must end. */
function anything(depth = 5): unknown {
  const has = (key: PropertyKey) => depth > 0 && typeof key === 'string' && key !== 'then'
  return new Proxy([], {
    get: (list, key) => Reflect.get(list, key) ?? (has(key) ? anything(depth - 1) : undefined),
  })
}
