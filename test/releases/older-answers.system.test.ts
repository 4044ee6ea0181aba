/**
 * The monitoring routes, metrics, alerts and commands answer as those of the last release do. Both
 * versions run the same simulated load with faults, and every value of every answer is compared.
 */
import { execFile } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { promisify } from 'node:util'
import { expect, it, onTestFinished } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'
import { differences } from './older-answers-differences.ts'
import { checkOutRelease } from './releases.ts'

const LOAD = 'test/releases/older-answers-load.ts'
/** The modules that the load imports, each with its place in release 0.4.0. */
const MOVED = Object.entries({
  'core/base/': 'base/',
  'client.ts': 'client/index.ts',
  'observe/http-api/': 'http-api/',
  'node/management/': 'node/',
  'tools/sim/': 'sim/',
})

async function answersIn(checkout: string): Promise<unknown> {
  // The tests' preload would redirect the imports to the bundled sources of this checkout.
  const options = { cwd: checkout, env: { ...process.env, NODE_OPTIONS: '' }, maxBuffer: 2 ** 26 }
  const { stdout } = await promisify(execFile)(process.execPath, [LOAD], options)
  return JSON.parse(stdout)
}

function releaseWithLoad(): string {
  const checkout = mkdtempSync(path.join(tmpdir(), 'mpreg-answers-'))
  onTestFinished(() => rmSync(checkout, { recursive: true }))
  checkOutRelease('0.4.0', checkout)
  let load = readFileSync(path.join(root, LOAD), 'utf8')
  for (const [now, then] of MOVED) load = load.replace(`src/${now}`, `src/${then}`)
  writeFileSync(path.join(checkout, LOAD), load)
  // In this release, a simulated node keeps its views to itself.
  const file = path.join(checkout, 'src/node/monitoring/node-monitoring.ts')
  const shown = 'this.managementViews = management.views\nconst views = this.views ='
  writeFileSync(file, readFileSync(file, 'utf8').replace('const views =', shown))
  return checkout
}

it('answers a load with faults as release 0.4.0 does', { timeout: 300_000 }, async () => {
  const [released, present] = await Promise.all([answersIn(releaseWithLoad()), answersIn(root)])
  const { compared, different } = differences(released, present)
  expect(different).toEqual([])
  expect(compared).toBeGreaterThan(15_000)
})
