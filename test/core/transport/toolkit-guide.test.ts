/**
 * Checks that the transport samples in docs/advanced/transport.md run as written and print what
 * the guide says. Another test compiles them against the packed package.
 */
import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { root } from '../../../scripts/bootstrap.mjs'

const run = promisify(execFile)
const page = readFileSync(path.join(root, 'docs', 'advanced/transport.md'), 'utf8')
const samples = [...page.matchAll(/```ts\n(.*?)```\n\n```output\n(.*?)```/gs)].map(
  ([, source = '', output = ''], index) => ({
    file: `sample-${index}.ts`,
    source,
    output,
  }),
)

let folder: string
beforeAll(() => {
  folder = mkdtempSync(path.join(tmpdir(), 'mpreg-transport-guide-'))
  const mpreg = path.join(folder, 'node_modules', 'mpreg')
  mkdirSync(mpreg, { recursive: true })
  symlinkSync(path.join(root, 'src'), path.join(mpreg, 'src'))
  writeFileSync(
    path.join(mpreg, 'package.json'),
    '{"name":"mpreg","type":"module","exports":{"./transport":"./src/transport.ts"}}',
  )
  writeFileSync(path.join(folder, 'package.json'), '{"type":"module"}')
  for (const { file, source } of samples) writeFileSync(path.join(folder, file), source)
})
afterAll(() => rmSync(folder, { recursive: true, force: true }))

it('has a sample', () => expect(samples).toHaveLength(1))

it.each(samples)('$file prints what the guide says, and exits', async ({ file, output }) => {
  const { stderr, stdout } = await run(process.execPath, [file], {
    cwd: folder,
    env: { ...process.env, MPREG_PORT_LOCK_DIR: folder },
  })
  expect({ stderr, stdout }).toEqual({ stderr: '', stdout: output })
})
