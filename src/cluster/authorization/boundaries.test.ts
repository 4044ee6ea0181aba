import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../core/base/index.ts'
import { ownCaller } from '../../core/rpc/index.ts'
import { Access } from './access.ts'
import { NamespacePolicy } from './policy.ts'
import { createRateLimit } from './rate-limit.ts'
import { readRules } from './rules.ts'
import { TokenRights } from './token-rights.ts'
import { Viewers } from './viewer.ts'

const policyOf = (...rules: object[]) =>
  new NamespacePolicy({ enabled: true, defaultAllow: true, rules: readRules(rules).rules })

describe('the access gate', () => {
  const moss = { clusterId: 'moss', tenantId: null }
  const caller = ownCaller('moss')
  function gate(auditsGrants: boolean) {
    const env = createVirtualEnv({ seed: 1 })
    const policy = policyOf({ namespace: 'hidden', visibility: ['fern'] })
    const limits = { callsMax: 1, windowSeconds: 60, keysMax: 9, auditEntriesMax: 9 }
    const access = new Access(
      { clock: env.clock, policy, onDenied() {} },
      { ...limits, adminRequired: false, auditsGrants },
    )
    return { access, env }
  }

  it('names no namespace when it limits a request that has none', () => {
    const { access } = gate(false)
    access.admit('list', moss, '', caller)
    expect(() => access.admit('list', moss, '', caller)).toThrow(
      expect.objectContaining({
        details: expect.stringMatching(/^list by viewer cluster:moss: the limit of 1 /),
      }),
    )
    expect(access.denials()[0]).not.toHaveProperty('namespace')
  })

  it.each([
    [true, ['a', 'hidden', 'b']],
    [false, ['hidden']],
  ])('lists its decisions in the order of time, with grants: %s', async (auditsGrants, listed) => {
    const { access, env } = gate(auditsGrants)
    for (const namespace of ['a', 'hidden', 'b']) {
      access.decide('list', moss, namespace, caller)
      await env.advance(1_000)
    }
    expect(access.decisions().map(({ namespace }) => namespace)).toEqual(listed)
  })
})

describe('the rate limit', () => {
  it('evicts the key whose latest admitted call is the oldest', () => {
    const { clock } = createVirtualEnv({ seed: 1 })
    const limit = createRateLimit(clock, { callsMax: 2, windowSeconds: 10, keysMax: 2 })
    for (const key of ['a', 'b', 'a', 'c']) limit.take(key)
    expect([limit.take('a'), limit.evictedEarly]).toEqual([10_000, 1])
  })

  it('counts an eviction as early while the latest call of the key is in the window', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const limit = createRateLimit(env.clock, { callsMax: 2, windowSeconds: 10, keysMax: 1 })
    limit.take('a')
    await env.advance(9_000)
    limit.take('a')
    await env.advance(9_000)
    limit.take('b')
    expect(limit.evictedEarly).toBe(1)
  })

  it('admits a full window of calls again after a pause', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const limit = createRateLimit(env.clock, { callsMax: 2, windowSeconds: 10, keysMax: 1 })
    const burst = () => [limit.take('a'), limit.take('a'), limit.take('a')]
    burst()
    await env.advance(10_000)
    expect(burst()).toEqual([undefined, undefined, 10_000])
  })
})

describe('namespace rules', () => {
  it('may be absent, or number exactly 10,000', () => {
    for (const absent of [undefined, null])
      expect(readRules(absent)).toEqual({ rules: [], problems: [], given: 0 })
    const many = Array.from({ length: 10_001 }, (_, index) => ({ namespace: `n${index}` }))
    expect(readRules(many.slice(1)).problems).toEqual([])
    expect(readRules(many).rules).toHaveLength(0)
  })

  it('quote 60 characters of an unknown name, and complete abbreviations of three or more', () => {
    const { problems } = readRules({ namespace: 'a', ['x'.repeat(61)]: 1, cu: 1, cut: 1 })
    expect(problems).toEqual([
      expect.stringContaining(`.${'x'.repeat(60)} is unknown; choose from`),
      expect.stringContaining('.cu is unknown; choose from'),
      'rules[0].cut is unknown; did you mean cutover_windows?',
    ])
  })

  it('report a null in place of a rule', () => {
    expect(readRules([null]).problems).toEqual([expect.stringContaining('rules[0]')])
  })

  it('refuse a cutover window that starts or ends at a time in milliseconds', () => {
    const windows = [{ starts_at: 1.8e12 }, { starts_at: 1, ends_at: 1.8e12 }, { starts_at: 1 }]
    expect(readRules({ namespace: 'a', cutover_windows: windows }).problems).toEqual(
      [0, 1].map(
        (at) => `rules[0].cutover_windows[${at}] has a time in milliseconds, expected Unix seconds`,
      ),
    )
  })

  it('keep a window open through its last second, and prefer the first of two that open together', () => {
    const policy = policyOf({
      namespace: 'a',
      cutover_windows: [
        { starts_at: 10, ends_at: 20, allow_summaries: true },
        { starts_at: 10, ends_at: 20 },
        { starts_at: 5, ends_at: 20 },
      ],
    })
    expect([20, 21].map((now) => policy.summaryExport('a', 'moss', null, now).reason)).toEqual([
      'summary_allowed',
      'cutover_closed',
    ])
  })

  it('can be replaced, and a rule never covers a name just for its first letter', () => {
    const policy = policyOf({ namespace: 'b' })
    expect(policy.ruleFor('bank')).toBeUndefined()
    policy.apply({ enabled: false, defaultAllow: false, rules: [] })
    expect([policy.enabled, policy.defaultAllow, policy.rules]).toEqual([false, false, []])
    expect(() => policyOf({ namespace: ' ' })).toThrow(
      expect.objectContaining({ problems: ['rules[0].namespace is empty'] }),
    )
  })
})

it('an empty credential never identifies an admin or a tenant', () => {
  const viewers = new Viewers(
    {
      enabled: true,
      allowRequestOverride: false,
      defaultId: null,
      header: null,
      credentials: ['bearer', 'api-key'].map((scheme) => ({ tenantId: 't', token: 'x', scheme })),
      adminToken: 'x',
    },
    () => true,
  )
  expect(viewers.identify({ authorization: ' ', 'x-api-key': ' ' })).toEqual({
    tenantId: null,
    isAdmin: false,
  })
})

describe('a token with limited rights', () => {
  const rights = TokenRights.of({
    clusterId: 'moss',
    tokenRights: { pages: { call: ['cache_put'], publish: ['chat.*'], subscribe: ['news.*'] } },
  }) as TokenRights
  const page = { ...ownCaller('moss'), credential: 'pages', identity: 'pages' }

  it('may publish on its topics, and subscribe to a wildcard only as a literal topic', () => {
    expect(() => rights.demandPublish(page, 'chat.eu')).not.toThrow()
    expect(() => rights.demandPublish(ownCaller('moss'), 'other')).not.toThrow()
    expect(() => rights.demandSubscribe(page, [{ pattern: 'news.#', exact: true }])).not.toThrow()
    expect(() => rights.demandSubscribe(page, [{ pattern: 'news.#', exact: false }])).toThrow()
    expect(() => rights.demandRoute(page, 'news.#')).toThrow('may not subscribe to news.#')
  })

  it.each(['rpc-follow', 'rpc-taken', 'rpc-cancel'])('may send %s for its calls', (role) => {
    expect(() => rights.demandFrame(page, { role })).not.toThrow()
  })

  it('needs the right to read for a batch of cache requests that contains a read', () => {
    const batch = (requests: unknown[]) => () =>
      rights.demandFrame(page, { role: 'cache-request', operation: 'many', requests })
    expect(batch([['a:b', 1]])).not.toThrow()
    expect(batch([['a:b', 1], 'a:b'])).toThrow("may not call 'cache_get'")
  })
})
