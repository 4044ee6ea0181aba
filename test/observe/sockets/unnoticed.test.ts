import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { sampled } from '../../support/sampled.ts'
import { certificate } from './peers.ts'

const STEPS = [
  'write',
  'write',
  'receive',
  'receive',
  'listen',
  'read',
  'handle',
  'misuse',
  'patch',
]
const script = fc.record({
  open: fc.constantFrom('tcp', 'method', 'lookup', 'tls', 'starttls'),
  hasOnread: fc.boolean(),
  steps: fc.array(fc.constantFrom(...STEPS), { maxLength: 8 }),
  ending: fc.constantFrom('end', 'destroy', 'fail', 'reset', 'hangUp'),
})

it('an application sees the same of its sockets with and without a node, and exits', async () => {
  const scripts = await fc.sample(script, { numRuns: sampled(75), seed: 1 })
  const input = JSON.stringify({ scripts, certificate: certificate() })
  const { stderr, stdout } = await promisify(execFile)(
    process.execPath,
    [join(import.meta.dirname, 'application.mjs'), input],
    { maxBuffer: 2 ** 26, timeout: 100_000 },
  )
  expect(stderr).toBe('')
  const { measured, plain, requests } = JSON.parse(stdout)
  expect(measured).toEqual(plain)
  expect(plain.flat()).toEqual(expect.arrayContaining(['uncaught ECONNRESET', 'onread 6']))
  // Each answer to a write ends a request. A connection without any counts as one.
  const answers = scripts.map(({ steps }) => steps.join().match(/write.*?receive/g)?.length ?? 1)
  expect(requests).toBeGreaterThanOrEqual(answers.reduce((sum, count) => sum + count))
}, 120_000)
