/** Checks which Raft modules a node loads if it is not a member of any group. */
import { execFileSync } from 'node:child_process'
import { pathToFileURL } from 'node:url'
import { expect, it } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'

const PROGRAM = `
import { registerHooks } from 'node:module'
const loaded = []
registerHooks({
  load(url, context, next) {
    loaded.push(url)
    return next(url, context)
  },
})
const { createNode } = await import('${pathToFileURL(root)}/src/node/app/index.ts')
const node = await createNode({ port: 0, monitoringEnabled: false, logLevel: 'CRITICAL' })
await node.start()
await node.stop()
console.log(loaded.map((url) => url.split('/src/coordination/server/')[1]).filter((file) => file !== undefined).sort().join('\\n'))
`

it('a node without a coordination group loads only the declarations of the system', () => {
  const printed = execFileSync(process.execPath, ['--input-type=module', '--eval', PROGRAM], {
    encoding: 'utf8',
  })
  expect(printed.trim().split('\n')).toEqual([
    'default-group/doctor.ts',
    'default-group/metrics.ts',
    'default-group/system.ts',
    'doctor.ts',
    'functions/changes.ts',
    'functions/function-names.ts',
    'metrics.ts',
    'page.ts',
    'raft/count-metrics.ts',
    'system.ts',
  ])
})
