/** An application that does not use an extra loads only its declarations. */
import { execFile } from 'node:child_process'
import path from 'node:path'
import { promisify } from 'node:util'
import { describe, expect, it } from 'vitest'
import { root } from '../../../scripts/bootstrap.mjs'

const run = promisify(execFile)

/**
 * A script that prints the loaded files of extras after running a node without a ledger, and again
 * after running a node with one.
 */
const program = `
import { registerHooks } from 'node:module'
const loaded = new Set()
registerHooks({ load(url, context, next) { loaded.add(url); return next(url, context) } })
const { createNode } = await import(${JSON.stringify(path.join(root, 'src', 'index.ts'))})
for (const enableLedger of [false, true]) {
  const node = await createNode({ port: 0, logLevel: 'ERROR', monitoringPort: 0, enableLedger })
  await node.start()
  await node.stop()
  console.log(JSON.stringify([...loaded].flatMap((url) => url.split('/src/extras/')[1] ?? []).sort()))
}
`

describe('a node', () => {
  it('loads only the declarations of the extras that it does not use', async () => {
    const { stdout } = await run(process.execPath, ['--input-type=module', '--eval', program], {
      cwd: root,
    })
    const [without = '', withLedger = ''] = stdout.split('\n')
    const declarations = /\/(system|doctor|metrics|page)\.ts$/
    expect(JSON.parse(without).filter((file: string) => !declarations.test(file))).toEqual([
      // The package exports `ProposalError`.
      'proposals/index.ts',
      'proposals/node-proposals.ts',
      // The declarations of recovery format their output with these two.
      'recovery/explain.ts',
      'recovery/judgement.ts',
    ])
    expect(JSON.parse(withLedger)).toContain('ledger/node/running-ledger.ts')
  })
})
