/** A run that survives V8's minor collections costs a busy node a tenth of its time. */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'

const PROGRAM = fileURLToPath(new URL('./promotion-program.ts', import.meta.url))
/** These make the count repeatable, because V8 otherwise adapts to the timing of each process. */
const V8_FLAGS = [
  '--min-semi-space-size=16',
  '--max-semi-space-size=16',
  '--no-allocation-site-pretenuring',
]

it('leaves little more of a finished run in the old generation than its stored records', async () => {
  const { stdout } = await promisify(execFile)(process.execPath, [...V8_FLAGS, PROGRAM])
  const { bytesPerRun, collections } = JSON.parse(stdout)
  expect(collections).toBeGreaterThan(10)
  expect(bytesPerRun).toBeLessThan(15_000)
}, 120_000)
