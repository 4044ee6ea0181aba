import { existsSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import path from 'node:path'
import { pathToFileURL } from 'node:url'
import { defineConfig } from 'vitest/config'
import { BaseSequencer, type TestSpecification } from 'vitest/node'
import { compileCache, root, typeboxFile } from './scripts/bootstrap.mjs'
import { sourcesFolder } from './scripts/bundle-sources.ts'
import { type Project, projectOf } from './scripts/testing/projects.ts'
import { readTimes } from './scripts/testing/recorded-times.ts'
import { findTestFiles } from './scripts/testing/test-files.ts'
import { chosenFiles, globalSetup, watchingSetupFiles } from './scripts/testing/vitest-options.ts'

const files = chosenFiles ?? findTestFiles().map(({ name }) => name)

/** Returns the name and the files of a project. No project has the long tests. */
function project(name: Project): { name: string; include: string[] } {
  return { name, include: files.filter((file) => projectOf(file) === name) }
}

/** Within each project, starts the longest files first, so that the short ones fill the end. */
class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const times = new Map([...readTimes()].map(([name, own]) => [path.join(root, name), own]))
    const ms = ({ moduleId }: TestSpecification): number =>
      times.get(path.resolve(moduleId))?.clockMs ?? Number.MAX_SAFE_INTEGER
    return files.toSorted((a, b) => a.project.name.localeCompare(b.project.name) || ms(b) - ms(a))
  }
}

/** Vitest reads this once, so that a bundle would not follow the changes it watches for. */
const isSingleRun = process.argv.includes('run')
const isShuffled = process.argv.some((word) => word.startsWith('--sequence.shuffle'))
/** The bundle would not contain the fault that `npm run test:mutation` has planted. */
const hasMutant = process.env.MPREG_TEST_MUTANT !== undefined
/** To measure which test file runs which code, each file needs a process of its own. */
const isMeasuringReach = process.env.MPREG_TEST_REACH !== undefined
const bundle = sourcesFolder()

/**
 * Most of what a short process does is to load its modules: those that tests start do it as
 * `bin/mpreg` does.
 */
const env = {
  NODE_COMPILE_CACHE: compileCache,
  // The compiler and promtool are Go programs, and end soon: to collect their garbage only costs
  // time.
  GOGC: 'off',
  GOMEMLIMIT: '2GiB',
  NODE_OPTIONS:
    `${process.env.NODE_OPTIONS ?? ''} --import=${pathToFileURL(path.join(root, 'scripts', 'load-sources.mjs')).href}`.trim(),
  ...(isSingleRun && existsSync(bundle) && !hasMutant && { SOURCES_BUNDLE: bundle }),
}

export default defineConfig({
  resolve: existsSync(typeboxFile)
    ? { alias: [{ find: /^typebox(?:\/compile)?$/, replacement: typeboxFile }] }
    : {},
  test: {
    environment: 'node',
    env,
    setupFiles: [
      ...(isSingleRun ? ['scripts/before-vitest-hooks.mjs'] : []),
      ...watchingSetupFiles,
      ...(isMeasuringReach ? ['scripts/mutation/name-test-file.ts'] : []),
    ],
    // Processes rather than threads: tests may change directory, listen to signals and count async
    // hooks.
    pool: 'forks',
    // Many tests wait for a fabric rather than compute: more workers than cores keep a small
    // machine busy.
    maxWorkers: Math.min(availableParallelism(), 4) + 3,
    // For tests that hang, on a machine that has other things to do. What must happen in time is
    // checked by the test itself.
    testTimeout: 300_000,
    hookTimeout: 300_000,
    expect: { poll: { timeout: 60_000 } },
    // Node.js runs the sources by itself, as outside of tests. What Vite makes of them takes a
    // quarter more processor time, since each use of an import is a call. It would be needed for
    // `vi.mock` only: use `vi.spyOn` with `syncBuiltinESMExports`.
    experimental: { viteModuleRunner: false, nodeLoader: false },
    // A test that passes on the second try is a bug report, not a pass.
    retry: 0,
    slowTestThreshold: 2_000,
    sequence: isShuffled ? {} : { sequencer: LongestFirst },
    // They run in the order of their names: what takes longest begins first, and the small ones
    // fill the end.
    projects: [
      {
        extends: true,
        test: { ...project('alone'), isolate: true },
      },
      {
        extends: true,
        // They leave their process as they found it, so that the next file finds its modules, and
        // the threads that run commands, in it.
        test: {
          ...project('shared'),
          isolate: isMeasuringReach,
        },
      },
      {
        extends: true,
        test: {
          ...project('simulated'),
          isolate: isMeasuringReach,
        },
      },
      {
        extends: true,
        // Unit tests share their processes too. It holds because modules keep no state of their
        // own.
        test: {
          ...project('unit'),
          isolate: isMeasuringReach,
        },
      },
      { extends: true, test: { ...project('system'), globalSetup, isolate: true } },
      { extends: true, test: { ...project('warm'), globalSetup, isolate: isMeasuringReach } },
    ],
  },
})
