import { describe, expect, it } from 'vitest'
import { type TokenHoldersDeps, tokenHolders } from './token-holders.ts'

const TOKEN = { id: '1', name: 'anna', role: 'admin', issuedAt: 0, expiresAt: 1 } as const
const rights = (role: 'operator' | null) => ({ role, call: [], publish: [], subscribe: [] })
const RIGHTS = { ops: rights('operator'), pages: rights(null) }

function start(tokenRights: TokenHoldersDeps['settings']['tokenRights'], areAccepted = true) {
  const state = { isWithdrawn: false }
  const find = tokenHolders({
    settings: { tokenRights },
    tokens: {
      areAccepted,
      read: async (text) => ({ signed: TOKEN, expired: { refusal: 'expired' } })[text],
      refusalOf: () => (state.isWithdrawn ? 'revoked' : undefined),
    },
    fixedHolder(headers) {
      const name = headers['x-api-key'] ?? headers.authorization?.replace('Bearer ', '') ?? ''
      return name in RIGHTS && !state.isWithdrawn ? ({ name } as never) : undefined
    },
  })
  return { find, state }
}

describe('a user of the monitoring service', () => {
  it('is looked up only if a credential has a role or signed tokens are accepted', () => {
    expect(start({ pages: RIGHTS.pages }, false).find).toBeUndefined()
    expect(start({ ops: RIGHTS.ops }, false).find).toBeDefined()
    expect(start({}).find).toBeDefined()
  })

  it.each([
    [{ authorization: 'Bearer ops' }, 'ops', 'operator', false],
    [{ authorization: undefined, apiKey: 'ops' }, 'ops', 'operator', false],
    [{ authorization: 'Bearer signed' }, 'anna', 'admin', false],
    [{ authorization: 'Bearer signed', certificate: 'pages' }, 'anna', 'admin', false],
    [{ authorization: 'Bearer signed', certificate: 'ops' }, 'ops', 'operator', true],
  ])('who shows %j is %s, an %s, while that credential holds', async (shown, name, role, stays) => {
    const { find, state } = start(RIGHTS)
    const holder = (await find?.(shown)) as { isValid(): boolean }
    expect(holder).toMatchObject({ name, role })
    expect(holder.isValid()).toBe(true)
    state.isWithdrawn = true
    expect(holder.isValid()).toBe(stays)
  })

  it.each([
    ['Bearer pages', { refusal: 'pages has no role here: set role in token_rights.pages' }],
    ['Bearer expired', { refusal: 'expired' }],
    ['Bearer unknown', undefined],
    [undefined, undefined],
  ])('who shows %s gets %j', async (authorization, found) => {
    expect(await start(RIGHTS).find?.({ authorization })).toEqual(found)
  })
})
