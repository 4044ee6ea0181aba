/** Divides the test files into three tiers by their recorded times. README.md has the rules. */
import type { RecordedTimes } from './recorded-times.ts'
import { featureOf, findFiles, isSystemTest, type TestFile } from './test-files.ts'

export type Tier = 'quick' | 'ci' | 'release'

/** @internal The processor time of the files of `npm test`. */
export const QUICK_BUDGET_MS = 230_000
/** A file that mostly waits costs little, but would keep `npm test` from ending. */
const QUICK_CLOCK_MAX_MS = 45_000

/** A file that takes more processor time than this runs only before a release. */
const CI_FILE_MAX_MS = 30_000

/** @internal CI runs these files whatever they cost. */
export const ALWAYS_IN_CI: readonly string[] = [
  // These find what would break a program that follows the manual, or its upgrade.
  'test/{guides,releases}/*.test.ts',
  'test/**/guide.system.test.ts',
  'test/integrations/next/matrix.system.test.ts',
  'test/tooling/{packed,strict-options}.system.test.ts',
  // Each of these is the main suite of its subject, and is costly only because it has many tests.
  'test/jobs/{erasure/storages,events/storages,output/output,queue/features}.system.test.ts',
  'test/jobs/workflows/{sqlite,workflows}.system.test.ts',
  'test/jobs/workflows/workflows.test.ts',
  'test/jobs/combined/{memory,storages.system}.test.ts',
  'test/node/restores/restores.system.test.ts',
  'test/observe/drivers/drivers.system.test.ts',
  'test/integrations/ai/chat.system.test.ts',
  'test/node/worker/worker.system.test.ts',
  'test/observe/dashboard/browser.system.test.ts',
  // Any new feature can add a poll, or work that an idle call overlooks.
  'test/node/{storage/idle-node,worker/due-work}.system.test.ts',
]

/** Returns the files of each tier. Each file is in exactly one. */
export function assignTiers(
  files: readonly TestFile[],
  times: RecordedTimes,
): Readonly<Record<Tier, readonly TestFile[]>> {
  const kept = new Set(findFiles(ALWAYS_IN_CI))
  const isForRelease = ({ name }: TestFile): boolean =>
    !kept.has(name) && (times.get(name)?.processorMs ?? 0) > CI_FILE_MAX_MS
  const quick = quickFiles(files, times)
  return {
    quick: files.filter((file) => quick.has(file)),
    ci: files.filter((file) => !quick.has(file) && !isForRelease(file)),
    release: files.filter((file) => !quick.has(file) && isForRelease(file)),
  }
}

/** Takes the cheapest file of each feature, and then the cheapest others that fit the budget. */
function quickFiles(files: readonly TestFile[], times: RecordedTimes): Set<TestFile> {
  const costOf = ({ name }: TestFile): number => times.get(name)?.processorMs ?? 0
  const candidates = files.filter(({ name }) => {
    const recorded = times.get(name)
    // Until a new file has been timed, it is assumed to be quick only if it is a unit test.
    if (recorded === undefined) return name.startsWith('src/')
    return !isSystemTest(name) && recorded.clockMs <= QUICK_CLOCK_MAX_MS
  })
  candidates.sort((a, b) => costOf(a) - costOf(b))
  const byFeature = Map.groupBy(candidates, ({ name }) => featureOf(name))
  const chosen = new Set([...byFeature.values()].flatMap((own) => own.slice(0, 1)))
  let spentMs = 0
  for (const file of new Set([...chosen, ...candidates])) {
    spentMs += costOf(file)
    if (spentMs <= QUICK_BUDGET_MS) chosen.add(file)
  }
  return chosen
}
