/**
 * With the tsconfig.json that `tsc --init` writes, an application must be able to pass `undefined`
 * for an option, as in `authToken: process.env.TOKEN`.
 */
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'

/** The properties that may reject `undefined`, because they are not options of a call. */
const ACCEPTED = [
  // Definitions and implementations that an application writes out in full.
  /actionsOn|\.systems?\b|\.timers\.|register\(\)\.returns|fabric\.nodes/,
  // Records of the ledger, the wire protocol and measurements, and the parts of a cache key.
  /\.ledger\.|queues\.(?:create|faultsOf|schedule)\(\)\.(?:\w+_\w+|moves|shared|options\.\w+)$/,
  /clusterFitness|updateMetrics|\.conditions\.|\.cache\..*\.version$/,
  // For `messages`, an earlier overload accepts `undefined`, as the sample below shows.
  /messages\(\)\.queueMax/,
]

it('options accept undefined under exactOptionalPropertyTypes', () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'mpreg-strict-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const from = (file: string): string => JSON.stringify(path.join(root, file))
  const program = `
    import type { Found } from ${from('test/tooling/strict-options.ts')}
    import { connect } from ${from('src/index.ts')}
    const client = await connect({ url: '', authToken: process.env.TOKEN })
    client.messages('#', { queueMax: undefined })
    await client.publishWithReply('topic', 1, { timeoutMs: undefined })
    export const none: never = [] as \`\${Found}!\`[]`
  const compilerOptions = {
    exactOptionalPropertyTypes: true,
    noErrorTruncation: true,
    rewriteRelativeImportExtensions: false,
    typeRoots: [path.join(root, 'node_modules', '@types')],
  }
  const config = { extends: path.join(root, 'tsconfig.json'), compilerOptions, include: ['.'] }
  writeFileSync(path.join(folder, 'program.mts'), program)
  writeFileSync(path.join(folder, 'tsconfig.json'), JSON.stringify(config))

  const tsc = path.join(root, 'node_modules', 'typescript', 'bin', 'tsc')
  const { stdout } = spawnSync(process.execPath, [tsc], { cwd: folder, encoding: 'utf8' })

  // Users get only the declarations, so compiler errors inside the sources do not affect them.
  const errors = stdout.split('\n').filter((line) => line.startsWith('program.mts'))
  expect(errors).toEqual([expect.stringContaining("is not assignable to type 'never'")])
  const found = [...errors.join().matchAll(/"([^"]+)!"/g)].map(([, option = '']) => option)
  expect(found.filter((option) => !ACCEPTED.some((kind) => kind.test(option)))).toEqual([])
})
