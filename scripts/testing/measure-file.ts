/**
 * Vitest runs this before it imports each test file. It attaches the processor time to the file and
 * to each of its tests, where the reporter finds it.
 */
import { afterAll, beforeEach } from 'vitest'
import { processorMs } from './processor-time.ts'

declare module 'vitest' {
  interface TaskMeta {
    processorMs?: number
  }
}

// A test that starts Vitest itself is already charged for that process.
delete process.env.TEST_TIMES

const beforeFile = processorMs()

beforeEach(({ task, onTestFinished }) => {
  // Tests that run at the same time would be charged for each other.
  if (task.concurrent) return
  const beforeTest = processorMs()
  onTestFinished(() => {
    task.meta.processorMs = processorMs() - beforeTest
  })
})

// biome-ignore lint/correctness/noEmptyPattern: Vitest reads the names of fixtures from this pattern.
afterAll(({}, file) => {
  file.meta.processorMs = processorMs() - beforeFile
})
