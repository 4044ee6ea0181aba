import { defineConfig } from 'vitest/config'

/**
 * The configuration for small passing and failing tests that exercise the test-running tools. `npm
 * test` does not run them.
 */
export default defineConfig({
  test: {
    include: ['*.case.ts'],
    root: import.meta.dirname,
    pool: 'forks',
    isolate: false,
    maxWorkers: 1,
    testTimeout: 60_000,
  },
})
