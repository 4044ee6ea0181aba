import { expect, it } from 'vitest'
import { createVirtualEnv } from '../../core/base/index.ts'
import type { NodeTokens } from './node-tokens.ts'
import { endWithTokens, signedTokenReader } from './token-connections.ts'

it('an inherited object property name is not treated as a token name with rights', async () => {
  const name = 'constructor'
  const token = { id: '1', name, role: 'reader', issuedAt: 0, expiresAt: 1 } as const
  const tokens = { areAccepted: true, read: async () => token } as unknown as NodeTokens
  const read = signedTokenReader({ tokenRights: {} }, tokens)
  expect(await read?.('eyJ')).toEqual({ reason: expect.stringContaining('token_rights') })
})

it('a connection whose token is revoked also aborts its requests', () => {
  const reasons: string[] = []
  const identity = { method: 'bearer', name: 'anna', token: { id: '1', expiresAt: 1 } }
  const session = {
    connection: { identity, close() {} },
    disconnect: (reason: string) => void reasons.push(reason),
  }
  const tokens = {
    areAccepted: true,
    refusalOf: () => 'revoked',
    observe(check: () => void) {
      check()
      return () => {}
    },
  }
  const { timers } = createVirtualEnv({ seed: 1 })
  endWithTokens(timers, tokens as never, () => [session as never])()
  expect(reasons).toEqual(['revoked'])
})
