import { execFile } from 'node:child_process'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'
import { root } from '../../../scripts/bootstrap.mjs'
import { freePorts } from '../../../src/tools/testing/free-ports.ts'
import { samplesOf } from '../../support/guide-samples.ts'

it('the first program of the guide to users prints what the guide shows', async () => {
  const [{ output, source } = { output: 'no sample', source: '' }] =
    samplesOf('docs/build/users.md')
  const program = source
    .replace("from 'mpreg'", `from '${pathToFileURL(`${root}/src/index.ts`)}'`)
    .replaceAll('3000', String((await freePorts(1))[0]))
  const args = ['--input-type=module-typescript', '--eval', program]
  expect((await promisify(execFile)(process.execPath, args)).stdout).toBe(output)
})
