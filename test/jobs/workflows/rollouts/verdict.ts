/** Judges the events of billing-program.ts. Each list of faults must be empty. */
import type { StepEvent, TickEvent } from './billing-program.ts'

const OLD_PATH = 'charge invoice receipt'
const NEW_PATH = 'authorize capture invoice receipt'

/** @param months Each month that had to be billed, as the id of its run and its number. */
export function judgeSteps(months: readonly string[], events: readonly StepEvent[]) {
  const byMonth = Map.groupBy(events, ({ month, run }) => `${run} ${month}`)
  const faults = {
    chargedOnBothPaths: [] as string[],
    incomplete: [] as string[],
    storedStepsRepeated: [] as string[],
    keysChanged: [] as string[],
  }
  const figures = { oldPath: 0, newPath: 0, onBothVersions: 0, interruptedSteps: 0 }
  for (const month of months) {
    const own = byMonth.get(month) ?? []
    const steps = Map.groupBy(own, ({ step }) => step)
    const path = [...steps.keys()].sort().join(' ')
    if (path === OLD_PATH) figures.oldPath++
    else if (path === NEW_PATH) figures.newPath++
    else if (steps.has('charge') && steps.has('authorize')) faults.chargedOnBothPaths.push(month)
    else faults.incomplete.push(`${month}: ${path}`)
    if (new Set(own.map(({ version }) => version)).size === 2) figures.onBothVersions++
    for (const [step, all] of steps) {
      const { got = [], ran = [] } = Object.groupBy(all, ({ what }) => what)
      const storedMs = Math.min(...got.map(({ ms }) => ms))
      const results = new Set(got.map(({ result }) => result))
      if (results.size > 1 || ran.some(({ ms }) => ms > storedMs))
        faults.storedStepsRepeated.push(`${month} ${step}`)
      else figures.interruptedSteps += ran.length - 1
      if (new Set(ran.map(({ idempotencyKey }) => idempotencyKey)).size !== 1)
        faults.keysChanged.push(`${month} ${step}`)
    }
  }
  return { faults, figures }
}

/** Every second between the two times must have had exactly one run. */
export function judgeTicks(fromMs: number, toMs: number, events: readonly TickEvent[]) {
  const byTime = Map.groupBy(events, ({ dueMs }) => dueMs)
  const faults = { ticksMissing: [] as string[], ticksRepeated: [] as string[] }
  let ticks = 0
  for (let ms = Math.ceil(fromMs / 1000) * 1000; ms <= toMs; ms += 1000, ticks++) {
    const { size } = new Set(byTime.get(ms)?.map(({ run }) => run))
    if (size !== 1)
      faults[size === 0 ? 'ticksMissing' : 'ticksRepeated'].push(new Date(ms).toISOString())
  }
  return { faults, figures: { ticks } }
}
