/** Within a feature, the name of an exported class or type has one meaning. */
import { globSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { expect, it } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'

/** Both declarations of each of these names are part of the released API, so neither can change. */
const RELEASED = [
  'cache CacheKey',
  'cache CacheOptions',
  'cache CachePutOptions',
  'core Message',
  'core PlanReason',
  'core Subscription',
  'extras Proposal',
  'extras ProposalStatus',
]

const DECLARATION = /^export (?:declare )?(?:abstract )?(?:class|interface|type) (\w+)/gm

/** Returns each name that several files of a feature declare, once for every further file. */
function repeatedNames(): string[] {
  const declared = globSync('*/**/*.ts', { cwd: path.join(root, 'src') })
    .filter((file) => !file.endsWith('.test.ts'))
    .flatMap((file) => {
      const [feature] = file.split(path.sep)
      const text = readFileSync(path.join(root, 'src', file), 'utf8')
      // A class and an interface of one name in one file are merged into one type.
      return [...new Set([...text.matchAll(DECLARATION)].map(([, name]) => `${feature} ${name}`))]
    })
    .sort()
  return declared.filter((name, index) => name === declared[index - 1])
}

it('lets no feature export two classes or types of the same name, except released ones', () => {
  expect(repeatedNames()).toEqual(RELEASED)
})
