import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, describe, expect, it, vi } from 'vitest'
import { logLines } from '../../../test/support/log-lines.ts'
import { createVirtualEnv, macroTurn } from '../../core/base/index.ts'
import { tokenActions } from './actions.ts'
import { NodeTokens } from './node-tokens.ts'
import { endWithTokens, signedTokenReader } from './token-connections.ts'
import { TokenKeys } from './token-keys.ts'

const directory = mkdtempSync(join(tmpdir(), 'mpreg-token-life-'))
afterAll(() => rmSync(directory, { recursive: true }))
afterEach(() => vi.restoreAllMocks())
const keyFile = join(directory, 'secret.key')
// This is the shortest secret that is allowed.
writeFileSync(keyFile, 'z'.repeat(32))

/** 14 November 2023. */
const NOW = 1_700_000_000
const DAY = 86_400
const ID = '01K5ZP2M8D3V6T0Q4YB7C9XENA'
const wanted = { name: 'anna', role: 'reader', days: 1, by: 'eve' } as const
const signed = {
  id: ID,
  name: 'anna',
  role: 'reader',
  issuedAt: NOW,
  expiresAt: NOW + DAY,
} as const

/** A store whose writes the test can count, delay or fail through `put`. */
function store() {
  const entries = new Map<string, { key: string; value: string; expiresMs: number }>()
  return {
    entries,
    put: vi.fn(async (namespace: string, key: string, value: string, expiresMs: number) => {
      entries.set(`${namespace} ${key}`, { key, value, expiresMs })
    }),
    list: async (namespace: string, _prefix: string, nowMs: number) =>
      [...entries]
        .filter(([name, { expiresMs }]) => name.startsWith(namespace) && expiresMs > nowMs)
        .map(([, entry]) => entry),
  }
}

async function start(more: object = {}, keys = store(), startWall = NOW) {
  const { lines, log } = logLines()
  const env = createVirtualEnv({ seed: 1, log, startWall })
  const settings = {
    clusterId: 'moss',
    tokenKeyFiles: [keyFile],
    tokenAudience: null,
    peers: [],
    connect: null,
    databaseUrl: null,
    fabricHubs: [],
    autoDiscovery: { enabled: false, backends: [] },
    ...more,
  }
  const tokens = new NodeTokens({ env, settings, storage: () => ({ keys }) } as never)
  await tokens.restore()
  const send = vi.fn(() => true)
  const links = { has: () => true, clusterOf: () => 'moss', connectedWith: () => ['near'], send }
  const part = tokens.join({ links } as never)
  const learn = (...ids: string[]) => {
    const revoked = ids.map((id) => ({ id, name: '', by: '', at: NOW, expires_at: NOW + DAY }))
    const frame = { payload: { revoked } } as never
    part.frames?.['fabric-tokens']?.('near', frame, {} as never, {} as never)
  }
  return { env, keys, learn, lines, send, tokens }
}

/**
 * Replaces the check of signatures, which takes real time, and reads the text as the token's id.
 */
function acceptAnyText(): void {
  vi.spyOn(TokenKeys.prototype, 'read').mockImplementation(async (id) => ({ ...signed, id }))
}

describe('a signed token', () => {
  it('is known with its creator and last use after a restart, until it expires', async () => {
    const { keys, tokens } = await start()
    const { text, token } = await tokens.create(wanted)
    expect(tokens.known).toEqual([{ ...signed, id: token.id, createdBy: 'eve', usedAt: null }])
    const second = await start({}, keys, NOW + 5)
    expect(await second.tokens.read(text)).toEqual(token)
    expect((await start({}, keys, NOW + DAY - 1)).tokens.known).toEqual([
      { ...token, createdBy: 'eve', usedAt: NOW + 5 },
    ])
    expect((await start({}, keys, NOW + DAY)).tokens.known).toEqual([])
  })

  it('is refused with a reason after its expiry, and ignored if no key signed it', async () => {
    const { env, tokens } = await start()
    const { text, token } = await tokens.create(wanted)
    env.shiftWall(DAY + 59)
    expect(tokens.refusalOf(token)).toBeUndefined()
    env.shiftWall(1)
    expect(tokens.refusalOf(token)).toBe('the token of anna has expired: ask for another one')
    expect(await tokens.read(text)).toEqual({ refusal: expect.stringContaining('expired on') })
    expect(await tokens.read('other')).toBeUndefined()
  })

  it('may last 366 days, and is accepted on its last day', async () => {
    const { env, tokens } = await start()
    const { text, token } = await tokens.create({ ...wanted, days: 366 })
    env.shiftWall(366 * DAY)
    expect(await tokens.read(text)).toEqual(token)
  })

  it('has its use stored at most every ten minutes, and a failed write is logged', async () => {
    acceptAnyText()
    const { env, keys, lines, tokens } = await start()
    const writes: number[] = []
    for (const seconds of [0, 599, 1]) {
      env.shiftWall(seconds)
      await tokens.read(ID)
      writes.push(keys.put.mock.calls.length)
    }
    expect(writes).toEqual([1, 1, 2])
    keys.put.mockRejectedValue(new Error('full'))
    await tokens.read('other')
    await macroTurn()
    expect(lines).toEqual(['warn the last use of a token could not be stored: Error: full'])
  })

  it('is forgotten when 10,000 others were used after it', async () => {
    acceptAnyText()
    const { keys, tokens } = await start()
    for (const id of ['kept', 'dropped', 'kept']) await tokens.read(id)
    for (let id = 0; id < 9_999; id++) await tokens.read(String(id))
    expect([tokens.known.length, tokens.known[0]?.id]).toEqual([10_000, 'kept'])
    keys.put.mockClear()
    await tokens.read('dropped')
    expect(keys.put).toHaveBeenCalledOnce()
  })

  it.each([
    ['created', (tokens: NodeTokens) => tokens.create(wanted)],
    ['revoked', (tokens: NodeTokens) => tokens.revoke(ID, 'eve')],
  ])('is reported as %s only once that is stored', async (_, change) => {
    const { keys, tokens } = await start()
    const [begun, written] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    keys.put.mockImplementation(() => {
      begun.resolve()
      return written.promise
    })
    const changed = change(tokens)
    await begun.promise
    expect(await Promise.race([changed, macroTurn().then(() => 'waits')])).toBe('waits')
    written.resolve()
    expect(await changed).toBeTruthy()
  })
})

describe('a revocation', () => {
  it('is logged, told to observers once, and survives a restart even without keys', async () => {
    const { keys, lines, tokens } = await start()
    const { text, token } = await tokens.create(wanted)
    const observer = vi.fn()
    const stop = tokens.observe(observer)
    expect([await tokens.revoke(token.id, 'ada'), await tokens.revoke(token.id, 'x')]).toEqual([
      true,
      false,
    ])
    stop()
    await tokens.revoke(ID, 'ada')
    expect(observer).toHaveBeenCalledOnce()
    expect(lines).toEqual([
      `info token revoked id=${token.id} name=anna by="ada"`,
      `info token revoked id=${ID} name=- by="ada"`,
    ])
    expect(await tokens.read(text)).toEqual({
      refusal: 'the token of anna was revoked by ada: ask for another one',
    })
    expect((await start({ tokenKeyFiles: [] }, keys)).tokens.revoked).toEqual([
      { id: token.id, name: 'anna', by: 'ada', at: NOW, expires_at: NOW + DAY },
      { id: ID, name: '', by: 'ada', at: NOW, expires_at: NOW + 366 * DAY },
    ])
  })

  it('from a neighbour is logged by number if there are several, and may lack its actor', async () => {
    const { learn, lines, tokens } = await start()
    learn(ID, '2')
    expect(lines).toEqual(['info revoked tokens learned count=2'])
    expect(tokens.refusalOf(signed)).toBe('the token of anna was revoked: ask for another one')
  })

  it('is no longer retried once the node stops', async () => {
    const { env, send, tokens } = await start()
    send.mockReturnValue(false)
    await tokens.revoke(ID, 'ada')
    expect(env.pendingTimers).toBe(1)
    await tokens.stop()
    expect(env.pendingTimers).toBe(0)
  })
})

describe('a node that has just started', () => {
  it.each([
    [{ peers: ['a'] }, 3_000],
    [{ connect: 'a' }, 3_000],
    [{ fabricHubs: ['a'] }, 3_000],
    [{ autoDiscovery: { enabled: true, backends: [{}] } }, 3_000],
    [{ autoDiscovery: { enabled: true, backends: [] } }, 0],
    [{ autoDiscovery: { enabled: false, backends: [{}] } }, 0],
  ])('with %j waits %d ms for revocations before it accepts a token', async (settings, waitMs) => {
    acceptAnyText()
    const { env, tokens } = await start(settings)
    const acceptedMs = tokens.read(ID).then(() => env.clock.monotonic())
    await env.advance(60_000)
    expect(await acceptedMs).toBe(waitMs)
  })

  it("stops waiting when a neighbour's list arrives, and applies it to the waiting token", async () => {
    acceptAnyText()
    const { env, learn, tokens } = await start({ peers: ['a'] })
    const read = tokens.read(ID)
    await macroTurn()
    learn(ID)
    await macroTurn()
    expect(env.pendingTimers).toBe(0)
    expect(await read).toHaveProperty('refusal')
  })
})

describe('a connection with a signed token', () => {
  const limited = { anna: { role: null, call: ['f'], publish: [], subscribe: [] } }

  it.each([
    ['reader', {}, false],
    ['reader', limited, true],
    ['admin', {}, true],
  ] as const)(
    'of a %s with the rights %j is admitted: %s',
    async (role, tokenRights, isAdmitted) => {
      const { tokens } = await start()
      const { text, token } = await tokens.create({ ...wanted, role })
      const read = signedTokenReader({ tokenRights }, tokens)
      const admitted = { method: 'bearer', name: 'anna', role: 'client' }
      expect(await read?.(text)).toEqual(
        isAdmitted
          ? { ...admitted, token: { id: token.id, expiresAt: NOW + DAY } }
          : { reason: expect.stringContaining('token_rights.anna') },
      )
      await tokens.revoke(token.id, 'ada')
      expect(await read?.(text)).toEqual({ reason: expect.stringContaining('revoked by ada') })
      expect(await read?.('other')).toBeUndefined()
    },
  )

  it('is checked for expiry every ten seconds, until the checks are stopped', async () => {
    const { env, tokens } = await start()
    const closed: string[] = []
    const sessions = [{ name: 'fixed' }, { name: 'anna', token: { id: ID, expiresAt: NOW - 59 } }]
    const stop = endWithTokens(env.timers, tokens, () =>
      sessions.map((identity) => ({
        connection: { identity } as never,
        disconnect: (reason) => void closed.push(`${env.clock.monotonic()} ${reason}`),
      })),
    )
    await env.advance(10_000)
    stop()
    await tokens.revoke(ID, 'ada')
    await env.advance(10_000)
    expect(closed).toEqual(['10000 the token of anna has expired: ask for another one'])
  })

  it('costs a node without keys no check and no timer', async () => {
    const { env, tokens } = await start({ tokenKeyFiles: [], peers: ['a'] })
    endWithTokens(env.timers, tokens, () => [])
    expect(signedTokenReader({ tokenRights: {} }, tokens)).toBeUndefined()
    expect(env.pendingTimers).toBe(0)
  })
})

describe('the actions on tokens', () => {
  const [create, revoke] = tokenActions
  const order = (name: string, input: object = {}) => ({ name, input, actor: 'eve' }) as never

  it('create a token for a reader for 30 days by default, as a secret that can be undone', async () => {
    const { tokens } = await start()
    expect(await create?.preview(tokens, order('anna'))).toBe(
      'anna gets a token as reader for 30 days',
    )
    await expect(create?.preview(tokens, order('two words'))).rejects.toThrow('the name in a token')
    const result = await create?.run(tokens, order('anna'))
    const id = tokens.known[0]?.id
    expect(result).toEqual({
      summary: 'anna got a token as reader until 2023-12-14',
      details: { token: expect.any(String), token_id: id, expires_at: NOW + 30 * DAY },
      isSecret: true,
      undo: { action: 'revoke', name: id },
    })
  })

  it('create tokens for 1 to 366 days, and are not repeated after a restart', () => {
    expect(create).toMatchObject({
      input: { days: { minimum: 1, maximum: 366 } },
      endsWithProcess: true,
      isAwaited: true,
    })
  })

  it('revoke a token once, naming its holder if that is known', async () => {
    const { tokens } = await start()
    const { id } = (await tokens.create(wanted)).token
    expect(await revoke?.preview(tokens, order(id))).toBe(
      `all nodes refuse the token ${id} of anna`,
    )
    expect(await revoke?.run(tokens, order(ID))).toEqual({ summary: `the token ${ID} was revoked` })
    expect(await revoke?.run(tokens, order(ID))).toEqual({
      status: 'unchanged',
      summary: `the token ${ID} was revoked before, or has expired`,
    })
    await expect(revoke?.run(tokens, order('anna'))).rejects.toThrow('anna is not a token id')
  })
})
