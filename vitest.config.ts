import { existsSync, globSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import path from 'node:path'
import { pathToFileURL } from 'node:url'
import { defineConfig } from 'vitest/config'
import { BaseSequencer, type TestSpecification } from 'vitest/node'
import { compileCache, root, typeboxFile } from './scripts/bootstrap.mjs'
import { sourcesFolder } from './scripts/bundle-sources.ts'
import { LATER_TESTS } from './scripts/testing/later-tests.ts'
import { watchingSetupFiles } from './scripts/testing/setup-files.ts'

/** No project has the long tests, and a plain `npm test` also leaves some tests for later. */
const omitted = ['**/*.long.test.ts', ...(process.env.MPREG_TEST_SHORT ? LATER_TESTS : [])]
const system = 'test/**/*.system.test.ts'
/** These files measure or change their process, so each gets a process of its own. */
const alone = [
  'jobs/workflows/untraced-versions',
  'node/app/process-probe',
  'node/storage/full-disk-journal',
].map(testFiles)

/**
 * They run in virtual time and wait for nothing. scripts/test.ts gives them few workers, so that
 * the simulator is compiled once.
 */
const simulated = [
  'cache/{deciding,events,histories,lifetimes,shared-cache,writes-after-clock-set}',
  'core/client/presence',
  'observe/diagnosis/{accounts/accounts,detectors,releases/generated}',
  'cluster/fabric/{doctor,explanations,fabric,forwarding,losses}',
  'federation/{discovery,federation,hubs,namespace-policy}',
  'cluster/fabric/{backlog-gaps,guide-situations,own-changes,topologies}',
  'observe/monitoring/{measured-work,measured-messages}',
  'jobs/queue/{jobs-in-fabric,one-queue,postponed-jobs,queue-federation,queue-reach,trouble,unattended}',
  'jobs/erasure/erasure',
  'jobs/output/generated',
  'coordination/{histories,mixed-groups}',
  'jobs/replay/generated',
  'tools/simulator/**',
  'jobs/workflows/{engine,generated,halts,paused-limits,simulated,step-retries,versions}',
  'jobs/workflows/{changed-work,control/control,slots/deadlocks}',
].map(testFiles)

/** These files mostly wait. They start early, while other tests can keep the cores busy. */
const early = [
  'federation/autodiscovery/sources.system',
  'tools/cli/{queue,tour}.system',
  'observe/dashboard/browser.system',
  'observe/monitoring/{moved-numbers,silences}.system',
  'node/multiprocess/lifecycle.system',
  'node/custom-systems/shared-counter',
  'cluster/fabric/socket-fabric',
  'observe/monitoring/node-actions',
  'node/app/system-pages',
  'jobs/queue/features',
].map(testFiles)

/** Keeps Vitest's order of projects, and within each moves the early files to the front. */
class EarlyFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const first = new Set(globSync(early, { cwd: root }).map((file) => path.join(root, file)))
    const rank = ({ moduleId }: TestSpecification) => (first.has(path.resolve(moduleId)) ? 0 : 1)
    const sorted = await super.sort(files)
    return sorted.sort((a, b) => a.project.name.localeCompare(b.project.name) || rank(a) - rank(b))
  }
}

function testFiles(name: string): string {
  return `test/${name.endsWith('**') ? `${name}/*` : name}.test.ts`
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
    sequence: isShuffled ? {} : { sequencer: EarlyFirst },
    // They run in the order of their names: what takes longest begins first, and the small ones
    // fill the end.
    projects: [
      {
        extends: true,
        test: { name: 'alone', include: alone, exclude: omitted, isolate: true },
      },
      {
        extends: true,
        // They leave their process as they found it, so that the next file finds its modules, and
        // the threads that run commands, in it.
        test: {
          name: 'shared',
          include: ['test/**/*.test.ts'],
          exclude: [...omitted, system, ...alone, ...simulated],
          isolate: isMeasuringReach,
        },
      },
      {
        extends: true,
        test: {
          name: 'simulated',
          include: simulated,
          exclude: [...omitted, system],
          isolate: isMeasuringReach,
        },
      },
      {
        extends: true,
        // Unit tests share their processes too. It holds because modules keep no state of their
        // own.
        test: {
          name: 'unit',
          include: ['src/**/*.test.ts'],
          exclude: omitted,
          isolate: isMeasuringReach,
        },
      },
      { extends: true, test: { name: 'system', include: [system], isolate: true } },
    ],
  },
})
