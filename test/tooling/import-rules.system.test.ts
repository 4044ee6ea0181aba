import { cpSync } from 'node:fs'
import path from 'node:path'
import { afterEach, describe, expect, it } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'
import { checkImports } from '../../scripts/import-rules.ts'
import { type PlantedTree, plantTree } from './planted-tree.ts'

describe('import rules', () => {
  let tree: PlantedTree | undefined
  afterEach(() => tree?.remove())

  const brokenRules = async (files: Readonly<Record<string, string>>): Promise<string[]> => {
    tree = plantTree(files)
    const { violations } = await checkImports(tree.folder)
    return violations.map((violation) => violation.slice(0, violation.indexOf(':'))).sort()
  }

  it('are applied to the real sources, and every file of a module is read', async () => {
    tree = plantTree({})
    cpSync(path.join(root, 'src', 'core', 'base'), path.join(tree.folder, 'src', 'core', 'base'), {
      recursive: true,
    })
    const { modules, sources } = await checkImports(tree.folder)
    expect(sources).toBeGreaterThan(10)
    expect(modules).toBeGreaterThanOrEqual(sources)
  })

  it('let a module use its own files and the public entry points of the modules below it', async () => {
    const broken = await brokenRules({
      'src/core/base/index.ts': "export { one } from './one.ts'\n",
      'src/core/base/one.ts': 'export const one = 1\n',
      'src/cluster/fabric/index.ts': "export { two } from './routing/two.ts'\n",
      'src/cluster/fabric/routing/two.ts':
        "import { one } from '../../../core/base/index.ts'\nexport const two = one + 1\n",
      'src/cluster/fabric/routing/two.test.ts':
        "import { two } from './two.ts'\nconsole.log(two)\n",
      'src/core/transport/browser.ts': 'export const dial = 1\n',
      'src/core/client/call.ts': "export { dial } from '../transport/browser.ts'\n",
      'src/client-node.ts': "export { dial } from './core/client/call.ts'\n",
      'src/cli/main.ts': "import { dial } from '../client-node.ts'\nconsole.log(dial)\n",
    })
    expect(broken).toEqual([])
  })

  it.each<{ mistake: string; rule: string; files: Record<string, string> }>([
    {
      mistake: 'an import of the executor by the job service',
      rule: 'jobs-need-no-fabric',
      files: {
        'src/core/rpc/index.ts': 'export const execute = 1\n',
        'src/jobs/server/service/submit.ts':
          "export { execute } from '../../../core/rpc/index.ts'\n",
      },
    },
    {
      mistake: 'an import of a later folder of the same module',
      rule: 'folders-in-order',
      files: {
        'src/node/host/fabric/fabric.ts': 'export const fabric = 1\n',
        'src/node/host/sessions/session.ts': "export { fabric } from '../fabric/fabric.ts'\n",
      },
    },
    {
      mistake: 'a folder that has no place in the order',
      rule: 'known-folders-only',
      files: {
        'src/node/host/gadgets/gadget.ts': 'export const gadget = 1\n',
        'src/node/host/index.ts': "export { gadget } from './gadgets/gadget.ts'\n",
      },
    },
    {
      mistake: 'an import upward',
      rule: 'modules-in-order',
      files: {
        'src/core/rpc/index.ts': 'export const call = 1\n',
        'src/core/wire/frame.ts':
          "import { call } from '../rpc/index.ts'\nexport const frame = call\n",
      },
    },
    {
      mistake: 'an import upward of a type alone',
      rule: 'modules-in-order',
      files: {
        'src/core/wire/index.ts': 'export type Frame = string\n',
        'src/core/base/clock.ts':
          "import type { Frame } from '../wire/index.ts'\nexport type Clock = Frame\n",
      },
    },
    {
      mistake: 'an import of another feature without a listed edge',
      rule: 'listed-edges-only-from-jobs',
      files: {
        'src/cache/server/index.ts': 'export const cache = 1\n',
        'src/jobs/server/engines/local/local-queue.ts':
          "import { cache } from '../../../../cache/server/index.ts'\nexport const queue = cache\n",
      },
    },
    {
      mistake: 'a core that knows a feature',
      rule: 'listed-edges-only-from-core',
      files: {
        'src/jobs/wire/index.ts': 'export type Job = string\n',
        'src/core/wire/frame.ts': "export type { Job } from '../../jobs/wire/index.ts'\n",
      },
    },
    {
      mistake: 'a way round the public face of a module of the same name',
      rule: 'only-through-the-index',
      files: {
        'src/observe/diagnosis/rules/rule.ts': 'export const rule = 1\n',
        'src/node/diagnosis/facts/fact.ts':
          "export { rule } from '../../../observe/diagnosis/rules/rule.ts'\n",
      },
    },
    {
      mistake: 'a way round the public face',
      rule: 'only-through-the-index',
      files: {
        'src/core/base/clock.ts': 'export const clock = 1\n',
        'src/core/wire/frame.ts':
          "import { clock } from '../base/clock.ts'\nexport const frame = clock\n",
      },
    },
    {
      mistake: 'a client that uses server transport',
      rule: 'clients-use-browser-faces',
      files: {
        'src/core/transport/index.ts': 'export const listen = 1\n',
        'src/core/client/call.ts': "export { listen } from '../transport/index.ts'\n",
      },
    },
    {
      mistake: 'a client that reaches a Node.js module through others',
      rule: 'client-runs-in-a-browser',
      files: {
        'src/core/base/index.ts': "export { host } from './host.ts'\n",
        'src/core/base/host.ts': "export { request as host } from 'node:http2'\n",
        'src/core/client/call.ts': "export { host } from '../base/index.ts'\n",
      },
    },
    {
      mistake: 'a cycle',
      rule: 'no-cycles',
      files: {
        'src/core/rpc/one.ts':
          "import { two } from './two.ts'\nexport const one = (): number => two()\n",
        'src/core/rpc/two.ts':
          "import { one } from './one.ts'\nexport const two = (): number => one()\n",
      },
    },
    {
      mistake: 'a module nobody has heard of',
      rule: 'known-modules-only',
      files: {
        'src/shed/index.ts': 'export const shed = 1\n',
        'src/index.ts': "export { shed } from './shed/index.ts'\n",
      },
    },
    {
      mistake: 'a pure module that opens files',
      rule: 'pure-modules-touch-no-world',
      files: {
        'src/coordination/server/raft/log.ts':
          "import { readFileSync } from 'node:fs'\nexport const read = readFileSync\n",
      },
    },
    {
      mistake: 'an import inside a using declaration',
      rule: 'no-unresolved',
      files: {
        'src/core/rpc/call.ts':
          "export async function call() {\n  using gone = await import('./gone.ts')\n  return gone\n}\n",
      },
    },
    {
      mistake: 'a source that needs a test',
      rule: 'src-stands-alone',
      files: {
        'test/support.ts': 'export const support = 1\n',
        'src/core/rpc/call.ts':
          "import { support } from '../../../test/support.ts'\nexport const call = support\n",
      },
    },
    {
      mistake: 'an import that leads nowhere',
      rule: 'no-unresolved',
      files: {
        'src/core/rpc/call.ts': "import { gone } from './gone.ts'\nexport const call = gone\n",
      },
    },
  ])('detect $mistake', async ({ rule, files }) => {
    expect(await brokenRules(files)).toContain(rule)
  })
})
