import path from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'
import { endLeftovers, startProgram } from '../support/run-mpreg.ts'

afterAll(() => endLeftovers())

it('the example worker reports progress, returns a result, and stops a cancelled job', async () => {
  const example = startProgram(path.join(root, 'examples', 'job-worker.ts'))

  const lines = [
    'page 1 of 3',
    'page 2 of 3',
    'page 3 of 3',
    'the result is march.pdf',
    'the long report is cancelled',
  ]
  expect(await example.finished).toEqual({ code: 0, stdout: `${lines.join('\n')}\n`, stderr: '' })
})
