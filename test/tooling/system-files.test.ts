/**
 * The rest of the code knows a system only through its declaration. Apart from the system's own
 * files, only those that docs/advanced/systems.md#add-a-system-to-mpreg lists may refer to it.
 */
import { globSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { describe, expect, it } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'
import { sections } from '../../src/core/settings/schema.ts'
import { definitions } from '../../src/node/host/systems/definitions.ts'

const LISTED = [
  'src/node/host/systems/definitions.ts',
  'src/core/settings/schema.ts',
  'src/tools/cli/commands.ts',
  'src/index.ts',
  'src/core/wire/index.ts',
  // These files check every setting that lists nodes.
  'src/core/settings/tls-rules.ts',
  'src/node/app/multiprocess/process-settings.ts',
  // This file checks every setting whose state needs a stable name.
  'src/core/settings/database-rules.ts',
  // This file checks every setting whose state needs a storage.
  'src/node/app/lifecycle/production.ts',
]
/** Files that use a system as any application would. */
const USERS = {
  cache: [
    'src/cluster/commands/function-waits.ts',
    'src/tools/debug/fabric/scenarios/replication.ts',
  ],
  ledger: ['src/ledger.ts', 'src/tools/cli/audit-proof.ts'],
  proposals: [],
  recovery: [],
}

const CLIENTS = /^src\/(?:client\.ts|\w+\/client\/|core\/rpc\/|core\/wire\/browser\.ts)/
const COMMENTS = /^\s*(?:\/?\*|\/\/).*$/gm
const texts = new Map(
  globSync('src/**/*.ts', { cwd: root, exclude: ['**/*.test.ts'] }).map((file) => [
    file.replaceAll(path.sep, '/'),
    readFileSync(path.join(root, file), 'utf8').replace(COMMENTS, ''),
  ]),
)

/**
 * Returns the files that import one of the system's files, or that mention one of its functions,
 * settings or message kinds. Client code is excluded because it talks to all systems.
 */
function filesThatKnow(name: string): string[] {
  const own = new RegExp(`^src/(?:(?:extras/)?${name}/|tools/cli/(?:demos/)?${name}\\.ts)`)
  const { functions = {}, settings } = definitions.find((each) => each.name === name) ?? {}
  const kinds = [
    ...(texts.get(`src/${name}/wire/${name}-payloads.ts`) ?? '').matchAll(/literal\('(\w+)'\)/g),
  ].map(([, kind]) => kind)
  const fields = settings === undefined ? [] : Object.keys(sections[settings].fields)
  const names = new RegExp(
    `\\b(?:${[...Object.keys(functions), ...kinds, ...fields].join('|')})\\b`,
  )
  return [...texts].flatMap(([file, text]) => {
    if (own.test(file) || CLIENTS.test(file)) return []
    const imported = [...text.matchAll(/(?:from |import\()'(\.[^']+)'/g)].map(([, to = '']) =>
      path.posix.join(path.posix.dirname(file), to),
    )
    return names.test(text) || imported.some((each) => own.test(each)) ? [file] : []
  })
}

describe('a system', () => {
  it.each(Object.entries(USERS))(
    'is referenced only by the files that list it: %s',
    (name, users) => {
      const known = filesThatKnow(name)
      expect(known).toContain('src/node/host/systems/definitions.ts')
      expect(
        known.filter(
          (file) => !LISTED.includes(file) && !(users as readonly string[]).includes(file),
        ),
      ).toEqual([])
    },
  )
})
