/** Vitest runs this before it imports each test file, so that a hang can be named. */
import path from 'node:path'
import { afterAll, beforeAll, beforeEach, expect } from 'vitest'
import { stateFile } from './worker-state.ts'

// Some tests start Vitest themselves, on code that hangs on purpose. Those runs are not watched.
delete process.env.MPREG_TEST_WATCH
delete process.env.MPREG_TEST_FILES

const file = path.relative(
  path.join(import.meta.dirname, '../..'),
  expect.getState().testPath ?? '',
)

stateFile?.enter(file, 'importing')
beforeAll(() => stateFile?.enter(file, 'running'))
afterAll(() => stateFile?.enter(file, 'finished'))

beforeEach(({ onTestFinished, task }) => {
  const end = stateFile?.begin({ name: task.fullTestName, timeoutMs: task.timeout })
  if (end !== undefined) onTestFinished(end)
})
