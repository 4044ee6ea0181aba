/**
 * Applications implement our types in their test doubles, so a released type must not gain a
 * required member. The compiler compares the declarations of the last release with today's.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { API } from 'typescript/unstable/sync'
import { assert, expect, it, onTestFinished } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'
import { addedMembers } from './added-members.ts'
import { buildRelease, LAST_RELEASE } from './releases.ts'

/**
 * These results are a node's own engines and stores, whose types are not exported. The first two
 * serve only internal members. A queue contains classes with private fields, so it has no doubles.
 */
const INTERNALS = [/\.debugManagement\(\)\./, /\.openStorage\(\)\./, / NodeQueues\.get\(\)\./]

/**
 * A known incompatibility: the nodes of a test fabric have `ServerMethods`, as from `createNode`.
 */
const FABRIC_NODES = /^testing: \w+\.node\(\)\.(erase|events|workflows|workflows\.list)$/

it('no exported type has a new required member', () => {
  const { folder: release } = buildRelease(LAST_RELEASE)
  const { exports } = JSON.parse(readFileSync(path.join(release, 'package.json'), 'utf8'))
  const names = [...new Set(JSON.stringify(exports).match(/(?<=dist\/)[\w-]+(?=\.d\.ts)/g))]
  expect(names).toEqual(expect.arrayContaining(['index', 'client', 'client-node', 'react']))
  const filesOf = (name: string) => [`${release}/dist/${name}.js`, `${root}/src/${name}.ts`]
  const source = names
    .flatMap(filesOf)
    .map((file) => `import type {} from '${file}'`)
    .join('\n')

  const folder = mkdtempSync(path.join(root, 'node_modules', '.doubles-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const program = path.join(folder, 'doubles.mts')
  const config = path.join(folder, 'tsconfig.json')
  const include = [program, `${root}/src/**/*.d.ts`]
  writeFileSync(program, source)
  writeFileSync(config, JSON.stringify({ extends: `${root}/tsconfig.json`, include, exclude: [] }))
  const api = new API({ cwd: folder })
  onTestFinished(() => api.close())
  const checker = api.updateSnapshot({ openProjects: [config] }).getProject(config)?.checker
  assert(checker)

  const entries = names.map((name) => {
    const [old, now] = checker.getSymbolAtPosition(
      program,
      filesOf(name).map((file) => source.indexOf(file)),
    )
    assert(old && now, `cannot load the entry point ${name}`)
    return { name, old, now }
  })
  const { added, typesCount } = addedMembers(checker, entries, (file) =>
    file.includes(path.basename(release)),
  )
  expect(typesCount).toBeGreaterThan(2_000)
  const exempt = [...INTERNALS, FABRIC_NODES]
  expect(added.filter((member) => !exempt.some((one) => one.test(member)))).toEqual([])
  expect(
    exempt.filter((one) => !added.some((member) => one.test(member))),
    'unused exemptions',
  ).toEqual([])
}, 240_000)
