import { describe, expect, it } from 'vitest'
import { type Connection, RENEWS_HEADER } from '../../core/transport/index.ts'
import { TokenRenewals } from './token-renewals.ts'

function setUp(headers: Readonly<Record<string, string>> = { [RENEWS_HEADER]: '1' }) {
  const sent: string[] = []
  const time = { now: 0 }
  const identity = { method: 'bearer', name: 'eva', token: { id: 'old', expiresAt: 100 } }
  const connection = {
    headers,
    identity,
    send: (text: string) => sent.push(text),
  } as unknown as Connection
  const renewals = new TokenRenewals({ wall: () => time.now }, async (name) => ({
    method: 'bearer',
    name,
    token: { id: 'new', expiresAt: 1000 },
  }))
  return { connection, renewals, sent, time }
}

describe('a signed token', () => {
  it('is renewed in its last minute, and only by a token with the same name', async () => {
    const { connection, renewals, sent, time } = setUp()
    renewals.askIfDue(connection)
    expect(sent).toEqual([])
    time.now = 40
    for (const [name, id] of [
      ['mallory', 'old'],
      ['eva', 'new'],
    ]) {
      renewals.askIfDue(connection)
      await renewals.renew(connection, name)
      expect(renewals.tokenOf(connection)?.id).toBe(id)
    }
    renewals.askIfDue(connection)
    expect(sent).toHaveLength(2)
  })

  it('is not asked of a client that cannot renew it', () => {
    const { connection, renewals, sent, time } = setUp({})
    time.now = 99
    renewals.askIfDue(connection)
    expect(sent).toEqual([])
  })
})
