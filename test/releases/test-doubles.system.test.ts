/**
 * Applications implement our types in their test doubles, so a released type must not gain a
 * required member. The compiler compares the declarations of the last release with today's.
 */
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'
import { buildRelease, LAST_RELEASE } from './releases.ts'

/** `$` stands for the entry point. A mock of a function has the type of its last overload. */
const TYPES = {
  index: [
    '$.Node',
    '$.TypedNode<Shop>',
    '$.Client',
    '$.TypedClient<Shop>',
    '$.ClusterClient',
    '$.TypedClusterClient<Shop>',
    '$.WorkflowClient',
    '$.WorkflowRun',
    '$.RunContext',
    '$.RunHandle',
    '$.Step',
    '$.Job',
    '$.QueuedMessage',
    'Made<typeof $.createNode>',
    'Made<typeof $.connect>',
    'Made<typeof $.connectCluster>',
  ],
  client: ['Made<typeof $.connect>', 'Made<typeof $.connectCluster>'],
  postgres: ['$.DatabaseClient', 'Made<typeof $.connect>'],
}

/** The resolved `settings` of a node have a member for every setting, including a new one. */
const HELPERS = `
interface Shop { workflows: { order: { input: string } } }
type Made<F extends (...args: never[]) => unknown> = Awaited<ReturnType<F>>
type RequiredKey<T> = { [K in keyof T]-?: object extends Pick<T, K> ? never : K }[keyof T] & string
type Added<Old, New> = New extends readonly unknown[] ? never : New extends object ? Exclude<RequiredKey<New>, keyof NonNullable<Old>> : never
type AddedInside<Old, New> = {
  [K in keyof Old & keyof New & string]: \`\${K}.\${Added<Old[K], New[K]>}\`
}[Exclude<keyof Old & keyof New & string, 'settings'>]
declare function none<_ extends never>(): void
`

it('no type that an application may implement has a new required member', () => {
  const { folder: release } = buildRelease(LAST_RELEASE)
  const folder = mkdtempSync(path.join(root, 'node_modules', '.doubles-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const lines = Object.entries(TYPES).flatMap(([entry, types]) => [
    `import type * as old_${entry} from '${release}/dist/${entry}.js'`,
    `import type * as new_${entry} from '${root}/src/${entry}.ts'`,
    ...types.map((type) => {
      const pair = ['old', 'new'].map((age) => type.replace('$', `${age}_${entry}`)).join()
      return `none<Added<${pair}> | AddedInside<${pair}>>()`
    }),
  ])
  writeFileSync(path.join(folder, 'doubles.mts'), lines.join('\n') + HELPERS)
  const include = ['doubles.mts', `${root}/src/**/*.d.ts`]
  const config = { extends: `${root}/tsconfig.json`, include, exclude: [] }
  writeFileSync(path.join(folder, 'tsconfig.json'), JSON.stringify(config))
  const tsc = [`${root}/node_modules/typescript/bin/tsc`, '--noEmit', '--pretty', '-p', folder]
  const { status, stdout } = spawnSync(process.execPath, tsc, { encoding: 'utf8' })
  expect({ status, stdout }).toEqual({ status: 0, stdout: '' })
}, 240_000)
