/** `npm run test:record` updates the recorded times from the latest runs in this checkout. */
import { STATIC_CHECKS } from './testing/checks.ts'
import { Journal } from './testing/journal.ts'
import { readTimes, type Times, writeTimes } from './testing/recorded-times.ts'
import { SAMPLED_TESTS } from './testing/sample.ts'
import { findTestFiles } from './testing/test-files.ts'

/** Smaller changes are noise, and would move files back and forth between the tiers. */
function hasChanged(before: Times, now: Times): boolean {
  const differs = (kind: keyof Times, noiseMs: number): boolean =>
    Math.abs(now[kind] - before[kind]) > Math.max(noiseMs, before[kind] / 4)
  return differs('processorMs', 300) || differs('clockMs', 5000)
}

if (process.argv.length > 2) {
  console.error('npm run test:record takes no arguments. See scripts/testing/README.md.')
  process.exit(2)
}

const files = findTestFiles()
const names = [...files.map(({ name }) => name), ...SAMPLED_TESTS]
const known = new Set([...names, ...STATIC_CHECKS.map(({ title }) => title)])
const times = new Map([...readTimes()].filter(([name]) => known.has(name)))
// A file that lacks a program skips most of its tests, so its time means nothing.
const passes = new Journal()
  .entries()
  .filter(({ failed, passed, skipped }) => failed === 0 && passed > skipped)
let changes = 0
for (const [name, entries] of Map.groupBy(passes, (entry) => entry.name)) {
  // A file's first tier is chosen by what it costs there, with only some of its cases.
  const now = entries.find(({ isPartial }) => isPartial) ?? entries[0]
  const before = times.get(name)
  if (now === undefined || !known.has(name) || (before && !hasChanged(before, now))) continue
  times.set(name, now)
  changes++
}
writeTimes(times)
console.log(`Recorded ${changes} new or changed times.`)
for (const name of names) if (!times.has(name)) console.log(`No run has passed yet: ${name}`)
