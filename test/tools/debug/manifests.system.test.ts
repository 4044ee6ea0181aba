/** Checks that the manifests in tools/debug/manifests refer to tests that exist. */
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { root } from '../../../scripts/bootstrap.mjs'
import { planOf, presets, readManifest } from '../../../src/tools/debug/suite/manifest.ts'
import { manifestCheck } from '../../../src/tools/debug/suite/manifest-check.ts'
import { useTool } from './tool-runs.ts'

const LONG = '--config=vitest.long.config.ts'

let folder: string
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'mpreg-manifests-'))
})
afterAll(() => rmSync(folder, { recursive: true, force: true }))

it('every test in a manifest or preset exists', async () => {
  const manifests = join(root, 'tools/debug/manifests')
  const read = await Promise.all(
    readdirSync(manifests).map((name) => readManifest(join(manifests, name))),
  )
  expect(read.flatMap(({ warnings }) => warnings)).toEqual([])
  const plans = [
    ...read.map(({ plan }) => plan),
    ...Object.keys(presets).map((preset) => planOf({ preset })),
  ]
  const tests = new Set(plans.flatMap((plan) => plan.tests))
  // Each Vitest configuration covers its own files. Checking all tests of a configuration at once
  // saves starts of Vitest.
  const isLong = (id: string) => id.includes('.long.test.ts')
  const check = async (long: boolean): Promise<void> => {
    const manifest = join(folder, `${long}.json`)
    writeFileSync(
      manifest,
      JSON.stringify({
        tests: [...tests].filter((id) => isLong(id) === long),
        runner_args: long ? [LONG] : [],
      }),
    )
    expect(await useTool(manifestCheck, { manifest, outputDir: folder })).toMatchObject({
      exitCode: 0,
      report: { invalid_tests: 0 },
    })
  }
  await Promise.all([check(true), check(false)])
  for (const plan of plans)
    expect(plan.tests.every((id) => isLong(id) === plan.runner_args.includes(LONG))).toBe(true)
})
