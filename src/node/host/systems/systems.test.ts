import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { createLogScopes } from '../../../core/telemetry/index.ts'
import { definitions } from './definitions.ts'

const { components } = createLogScopes(...definitions.map(({ logScopes = {} }) => logScopes))

describe('the table of log components', () => {
  const sources = join(import.meta.dirname, '../../..')
  const used = readdirSync(sources, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.ts') && !path.endsWith('.test.ts'))
    .flatMap((path) => {
      const text = readFileSync(join(sources, path), 'utf8')
      return [...text.matchAll(/\.scope\('([^']+)'\)/g)].map((match) => ({
        scope: match[1] as string,
        path,
      }))
    })

  it('contains every scope that the source code logs under', () => {
    expect(used.filter(({ scope }) => !Object.hasOwn(components, scope))).toEqual([])
  })

  it('contains no unused scope', () => {
    const scopes = new Set(used.map(({ scope }) => scope))
    // The scope `mpreg` is the root logger itself.
    expect(
      Object.keys(components).filter((scope) => !scopes.has(scope) && scope !== 'mpreg'),
    ).toEqual([])
  })
})
