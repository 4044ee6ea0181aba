import { globSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { describe, expect, it } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'
import { FINDING_CODES } from '../../src/core/telemetry/doctor/finding.ts'
import { systemDoctors } from '../../src/node/host/systems/definitions.ts'

const read = (file: string) => readFileSync(path.join(root, file), 'utf8')
/** A system may have a more specific rule under the code of a general one. */
const codes = [...new Set([...FINDING_CODES, ...systemDoctors.flatMap((doctor) => doctor.codes)])]

describe('the rules of the doctor', () => {
  it('are each listed once in the guide, in the same order as in the code', () => {
    const [, section = ''] = read('docs/reference/problems.md').split('\n## Rules of the doctor\n')
    const rows = section.split('\n## ', 1)[0]?.matchAll(/^\| `(\w+)` \|/gm) ?? []
    expect([...rows].map(([, code]) => code)).toEqual(codes)
  })

  it('each have a test that finds a fault', () => {
    const tests = globSync(
      ['src/observe/diagnosis/doctor/diagnose.test.ts', '{src,test/node}/**/*doctor.test.ts'],
      {
        cwd: root,
      },
    )
    const found = tests.flatMap((file) =>
      [...read(file).matchAll(/finds: \[([^\]]*)\]/g)].map(([, findings]) => findings),
    )
    expect(codes.filter((code) => !found.some((text) => text?.includes(` ${code} `)))).toEqual([])
  })
})
