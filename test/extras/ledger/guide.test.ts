/** Checks that the example in the guide runs and prints what the guide says. */
import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { root } from '../../../scripts/bootstrap.mjs'

const run = promisify(execFile)

describe('the ledger guide', () => {
  const guide = readFileSync(path.join(root, 'docs', 'advanced/ledger.md'), 'utf8')
  const programs = [...guide.matchAll(/```ts\n(.*?)```\n(?:\n```\n\$ [^\n]*\n(.*?)```)?/gs)].map(
    ([, source = '', output = '']) => ({
      source,
      output,
    }),
  )
  let folder: string

  beforeAll(() => {
    folder = mkdtempSync(path.join(tmpdir(), 'mpreg-guide-'))
    const mpreg = path.join(folder, 'node_modules', 'mpreg')
    mkdirSync(mpreg, { recursive: true })
    symlinkSync(path.join(root, 'src'), path.join(mpreg, 'src'))
    const exports = {
      '.': './src/index.ts',
      './client': './src/client-node.ts',
      './ledger': './src/ledger.ts',
    }
    writeFileSync(
      path.join(mpreg, 'package.json'),
      JSON.stringify({ name: 'mpreg', type: 'module', exports }),
    )
    writeFileSync(path.join(folder, 'package.json'), JSON.stringify({ type: 'module' }))
  })
  afterAll(() => rmSync(folder, { recursive: true, force: true }))

  /**
   * The example gives its nodes two seconds to discover one another. On a busy machine they need
   * longer.
   */
  const PAUSE = /await new Promise\(.*\) \/\/ until they know one another/
  const KNOWN = `
const knows = async (node, fun) =>
  (await node.call('rpc_list', { function_name: fun })).items.length > 0 || pause(20, false)
for (const node of nodes) while (!(await knows(node, 'council.vote')));
for (const cluster of clusters) while (!(await knows(alpha, cluster + '.adopt')));`

  async function printed(source: string): Promise<string> {
    writeFileSync(path.join(folder, 'program.mts'), source)
    return (await run(process.execPath, ['program.mts'], { cwd: folder })).stdout
  }

  it('has three clusters vote on a namespace rule, and the vote applies it', async () => {
    const { output, source } = programs.find(({ source: text }) =>
      text.includes('council.vote'),
    ) ?? { source: '', output: '' }
    expect(output).toContain('executed')
    expect(source).toMatch(PAUSE)
    const program = `import { setTimeout as pause } from 'node:timers/promises'\n${source}`
    expect(await printed(program.replace(PAUSE, KNOWN))).toBe(output)
  })

  it('keeps a ledger without a node', async () => {
    const { source = '' } = programs.find(({ source: text }) => text.includes('verifyLedger')) ?? {}
    expect(await printed(source)).toBe('1\n')
  })
})
