import { defineConfig } from 'vitest/config'
import { chosenFiles, globalSetup, watchingSetupFiles } from './scripts/testing/vitest-options.ts'

/**
 * Soak runs, wide seed sweeps and large clusters: too slow for every change, so `npm run test:long`
 * runs them.
 */
export default defineConfig({
  test: {
    include: chosenFiles ?? ['src/**/*.long.test.ts', 'test/**/*.long.test.ts'],
    environment: 'node',
    globalSetup,
    setupFiles: [...watchingSetupFiles],
    pool: 'forks',
    // As in vitest.config.ts: Node.js runs the sources by itself.
    experimental: { viteModuleRunner: false, nodeLoader: false },
    // A thousand simulated nodes know a million others. What they hold is measured after a
    // collection.
    execArgv: ['--max-old-space-size=8192', '--expose-gc'],
    testTimeout: 600_000,
    hookTimeout: 60_000,
    expect: { poll: { timeout: 60_000 } },
    retry: 0,
    // Long tests measure and load the machine: side by side they would disturb each other.
    fileParallelism: false,
    passWithNoTests: true,
  },
})
