/** Divides the tests that need only Node.js between `npm test` and `npm run test:more`. */
import { globSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { root } from '../bootstrap.mjs'

/** Most applications use none of these. */
const SIDE_PRODUCTS = [
  '{src,test}/extras/**/*',
  '{src,test}/federation/{autodiscovery,dns}/**/*',
  '{src,test}/tools/debug/**/*',
  'test/tools/simulator/**/*',
]

/**
 * Each of these files takes seconds of processor time, and its feature has cheaper tests that
 * stay in `npm test`. CONTRIBUTING.md shows how to measure the times.
 */
const COSTLY = [
  'src/node/management/monitoring/stores',
  'src/observe/diagnosis/cases/compare-cases',
  'test/cluster/fabric/topologies',
  'test/cluster/users/{privacy,retrying-clients}',
  'test/coordination/{moved-log,recovery}',
  'test/core/client/{balancing,rich-values}',
  'test/core/values/copied-values',
  'test/jobs/erasure/erasure',
  'test/jobs/events/{generated,merges}',
  'test/jobs/output/lite',
  'test/jobs/queue/{declare-stored,jobs,merged-copies,merged-retries,one-queue}',
  'test/jobs/queue/{held-jobs,life-cycle/local,own-jobs,own-sends,postponed-jobs,trouble}',
  'test/jobs/replay/generated',
  'test/jobs/workflows/{changed-work,limit-problems,paused-limits,requests,simulated}',
  'test/jobs/workflows/{control/control,step-limits,versions,workflows}',
  'test/jobs/workflows/slots/{deadlocks,simulated,stuck-lines}',
  'test/node/app/{loaded-features,log-scopes,system-pages}',
  'test/node/custom-systems/shared-counter',
  'test/observe/diagnosis/{accounts/accounts,cases,detectors,indirect-causes,investigations}',
  'test/observe/diagnosis/waits/hidden-waits',
  'test/observe/monitoring/{audit,dependencies,evidence,failed-calls,job-browser}',
  'test/observe/monitoring/{node-actions,open-work,real-node-bodies,routes}',
  'test/tooling/ci-parts',
  'test/tools/cli/{console,examples,lock,mpreg,registry}',
]

/** A plain `npm test` leaves these out. With a feature or a pattern, it runs them too. */
export const LATER_TESTS: readonly string[] = [...SIDE_PRODUCTS, ...COSTLY].map(
  (name) => `${name}.test.ts`,
)

/** Returns the files of `npm run test:more`. */
export function moreTests(): string[] {
  return [...new Set([...ordinaryTests(LATER_TESTS), ...filesWithSamples()])]
}

/** Returns the files of which `npm test` runs only a sample of the generated cases. */
export function filesWithSamples(): string[] {
  return ordinaryTests(['{src,test}/**/*.test.ts']).filter((file) =>
    /\/support\/sampled\.ts'$/m.test(readFileSync(path.join(root, file), 'utf8')),
  )
}

function ordinaryTests(patterns: readonly string[]): string[] {
  return globSync([...patterns], { cwd: root })
    .filter((file) => !/\.(?:long|system)\.test\.ts$/.test(file))
    .map((file) => file.replaceAll(path.sep, '/'))
}
