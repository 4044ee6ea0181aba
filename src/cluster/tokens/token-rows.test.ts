import { expect, it } from 'vitest'
import type { TokenRow } from '../../core/wire/index.ts'
import { mergedTokenRows, ownTokenRows } from './token-rows.ts'

const whole: TokenRow = {
  token_id: '1',
  name: 'anna',
  role: 'reader',
  created_at: 10,
  created_by: 'eve',
  expires_at: 100,
  used_at: 20,
  revoked_at: 30,
  revoked_by: 'ada',
}
const used = { ...whole, revoked_at: null, revoked_by: null }

it('a token that is both known and revoked is listed once', () => {
  const token = { id: '1', name: 'anna', role: 'reader', issuedAt: 10, expiresAt: 100 } as const
  expect(
    ownTokenRows({
      known: [{ ...token, createdBy: 'eve', usedAt: 20 }],
      revoked: [{ id: '1', name: '', by: 'ada', at: 30, expires_at: 999 }],
    }),
  ).toEqual([whole])
})

it('a token keeps its real name and expiry if a node revoked it without knowing them', () => {
  const unknown = { name: '', role: null, created_at: null, created_by: null, used_at: null }
  const guessed = { ...whole, ...unknown, expires_at: 999 }
  expect(mergedTokenRows([guessed, used])).toEqual([whole])
  expect(mergedTokenRows([used, guessed])).toEqual([whole])
})

it.each([
  [5, 7, 7],
  [7, 5, 7],
  [0, null, 0],
  [null, null, null],
])('uses at %s and %s on two nodes give a last use at %s', (one, other, last) => {
  const rows = [one, other].map((used_at) => ({ ...whole, used_at }))
  expect(mergedTokenRows(rows)[0]?.used_at).toBe(last)
})

it('tokens are listed by latest expiry, and then by id', () => {
  const row = (token_id: string, expires_at: number) => ({ ...whole, token_id, expires_at })
  const rows = [row('c', 1), row('a', 1), row('z', 2), row('b', 1)]
  expect(mergedTokenRows(rows).map(({ token_id }) => token_id)).toEqual(['z', 'a', 'b', 'c'])
})
