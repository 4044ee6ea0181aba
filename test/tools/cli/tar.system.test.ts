import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { tarEnd, tarEntry } from '../../../src/tools/cli/debug/tar.ts'

it("the system's tar restores the names, sizes and times of an archive", () => {
  const folder = mkdtempSync(join(tmpdir(), 'mpreg-tar-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const names = ['a.json', `${'d'.repeat(120)}/${'f'.repeat(90)}`, 'node/metrics/ünified.json']
  const modifiedAt = 1_700_000_000
  const entries = names.map((name, index) =>
    tarEntry({ name, content: Buffer.alloc(index * 512, 'x'), modifiedAt }),
  )
  execFileSync('tar', ['-xf', '-', '-C', folder], { input: Buffer.concat([...entries, tarEnd()]) })
  const files = names.map((name) => statSync(join(folder, name)))
  expect(files.map(({ size }) => size)).toEqual([0, 512, 1024])
  expect(files.map(({ mtimeMs }) => mtimeMs / 1000)).toEqual(names.map(() => modifiedAt))
})
