import { describe, expect, it } from 'vitest'
import { type Asker, Rights } from './rights.ts'

const rights = new Rights([
  { prefix: 'shop/', writers: ['shop-*'], readers: [] },
  { prefix: 'shop/keys/', writers: ['vault'], readers: ['shop-web'] },
])

const token = (identity: string): Asker => ({ identity, viewerTenant: null, isAdmin: false })
const nobody: Asker = { identity: null, viewerTenant: null, isAdmin: false }

describe('rights by prefix', () => {
  it.each([
    ['a token that the rule names', token('shop-web'), 'shop/limit', 'read, write'],
    ['a token that it does not name', token('billing'), 'shop/limit', 'read'],
    ['a token that only the longer prefix names', token('vault'), 'shop/keys/a', 'read, write'],
    ['a reader of the longer prefix', token('shop-web'), 'shop/keys/a', 'read'],
    ['a token that only the shorter prefix names', token('shop-jobs'), 'shop/keys/a', ''],
    ['a tenant', { ...nobody, viewerTenant: 'shop-eu' }, 'shop/limit', 'read, write'],
    ['a caller without a name', nobody, 'shop/keys/a', ''],
    ['the administrator', { ...nobody, isAdmin: true }, 'shop/keys/a', 'read, write'],
    ['anybody outside of all rules', nobody, 'nightly', 'read, write'],
  ])('let %s do exactly what the rules allow', (_who, asker, name, may) => {
    const allowed = (['read', 'write'] as const).filter((what) => {
      try {
        rights.demand(asker, what, name)
        return true
      } catch {
        return false
      }
    })
    expect(allowed.join(', ')).toBe(may)
    expect(rights.mayRead(asker, name)).toBe(may.includes('read'))
  })

  it('name the rule that refuses a caller', () => {
    expect(() => rights.demand(token('billing'), 'write', 'shop/limit')).toThrow(
      'billing may not write shop/limit: list it under writers of the prefix "shop/" in coordination_rights',
    )
  })
})
