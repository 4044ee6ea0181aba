import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { type NamespaceRule, namespaceMatches, namespaceRule } from '../../core/wire/index.ts'
import { NamespacePolicy, PolicyRulesError, type PolicySettings, ruleProblems } from './policy.ts'
import { readRules } from './rules.ts'

const rule = (namespace: string, more: Partial<NamespaceRule> = {}) =>
  namespaceRule.read({ namespace, ...more }, { text: '', now: 0, dropped: [] }, 0)
const policyOf = (settings: Partial<PolicySettings>) =>
  new NamespacePolicy({ enabled: true, defaultAllow: true, rules: [], ...settings })
const moss = { clusterId: 'moss', tenantId: null }
const verdict = ({ allowed, reason }: { allowed: boolean; reason: string }) =>
  `${allowed ? '+' : '-'}${reason}`

describe('the namespace policy', () => {
  it('applies the longest rule that covers a name, matching whole dot-separated segments', () => {
    const policy = policyOf({ rules: [rule('svc'), rule('svc.alpha'), rule('svc.alpha.deep.er')] })
    const covering = (name: string) => policy.ruleFor(name)?.namespace
    expect(
      [
        'svc',
        'svc.x',
        'svc.alpha',
        'svc.alpha.one',
        'svc.alpha.deep',
        'svc2',
        'svc.alphabet',
        '',
      ].map(covering),
    ).toEqual(['svc', 'svc', 'svc.alpha', 'svc.alpha', 'svc.alpha', undefined, 'svc', undefined])
  })

  it('finds the same rule as a scan of all rules', async () => {
    const name = fc
      .array(fc.constantFrom('a', 'b', 'ab'), { minLength: 1, maxLength: 5 })
      .map((words) => words.join('.'))
    await fc.assert(
      fc.property(fc.uniqueArray(name, { maxLength: 8 }), name, (namespaces, asked) => {
        const longest = namespaces
          .filter((known) => namespaceMatches(known, asked))
          .sort((a, b) => b.length - a.length)[0]
        expect(
          policyOf({ rules: namespaces.map((known) => rule(known)) }).ruleFor(asked)?.namespace,
        ).toBe(longest)
      }),
    )
  })

  it('decides which clusters may announce in a namespace', () => {
    const rules = [rule('open'), rule('owned', { owners: ['fern'] })]
    const decisions = (settings: Partial<PolicySettings>) => {
      const policy = policyOf({ rules, ...settings })
      return ['open.a', 'owned.a', 'other'].flatMap((name) =>
        ['fern', 'moss'].map((cluster) => verdict(policy.source(name, cluster))),
      )
    }
    expect(decisions({})).toEqual([
      '+owners_unrestricted',
      '+owners_unrestricted',
      '+owner_allowed',
      '-owner_denied',
      '+no_policy',
      '+no_policy',
    ])
    expect(decisions({ defaultAllow: false }).slice(4)).toEqual(['-no_policy', '-no_policy'])
    expect(new Set(decisions({ enabled: false }))).toEqual(new Set(['+policy_disabled']))
  })

  it('decides which viewers may see a namespace', () => {
    const rules = [
      rule('open'),
      rule('s', { visibility: ['fern'], visibility_tenants: ['t1'] }),
      rule('t', { visibility_tenants: ['t1'] }),
    ]
    const policy = policyOf({ rules })
    const seen = (name: string, clusterId: string, tenantId: string | null) =>
      verdict(policy.viewer(name, { clusterId, tenantId }))
    expect(seen('open', 'moss', null)).toBe('+visibility_unrestricted')
    expect(seen('s.a', 'fern', null)).toBe('+viewer_allowed')
    expect(seen('s.a', 'moss', null)).toBe('-viewer_denied')
    expect(seen('s.a', 'moss', 't1')).toBe('+tenant_allowed')
    expect(seen('s.a', 'moss', 't2')).toBe('-viewer_denied')
    expect(seen('t', 'fern', null)).toBe('-viewer_denied')
    expect(verdict(policyOf({ rules, enabled: false }).viewer('s', moss))).toBe('+policy_disabled')
  })

  it('treats * as a wildcard in namespaces, owners and visibility lists', () => {
    const policy = policyOf({
      rules: [
        rule('bank.*', { visibility: ['vault-*'], owners: ['vault-*'] }),
        rule('open', { visibility: ['*'] }),
        rule('*', { visibility: ['moss'] }),
      ],
    })
    const seen = (name: string, clusterId: string) =>
      verdict(policy.viewer(name, { clusterId, tenantId: null }))
    expect([
      seen('bank.pay', 'fern'),
      seen('bank', 'fern'),
      seen('bank.eu.pay', 'vault-2'),
    ]).toEqual(['-viewer_denied', '-viewer_denied', '+viewer_allowed'])
    expect([seen('open.x', 'fern'), seen('other', 'fern'), seen('other', 'moss')]).toEqual([
      '+viewer_allowed',
      '-viewer_denied',
      '+viewer_allowed',
    ])
    expect([
      verdict(policy.source('bank.pay', 'vault-1')),
      verdict(policy.source('bank.pay', 'fern')),
    ]).toEqual(['+owner_allowed', '-owner_denied'])
  })

  it('refuses patterns that would protect nothing', () => {
    expect(
      ruleProblems([
        rule('*.pay'),
        rule('a', { visibility: ['team-?'] }),
        rule('bank'),
        rule('bank.*'),
      ]),
    ).toEqual([
      'rules[0].namespace *.pay has a wildcard before its end: a rule covers all below a namespace',
      expect.stringContaining('rules[1].visibility team-? has "?"'),
      'rules[3].namespace duplicate: bank.*',
    ])
  })

  it('exports summaries only during an open cutover window, using the window that opened last', () => {
    const windows = [
      { starts_at: 100, ends_at: 200, export_scopes: ['zone' as const] },
      { starts_at: 150, allow_summaries: true },
    ]
    const policy = policyOf({
      rules: [
        rule('w', { cutover_windows: windows, export_scopes: ['zone'] }),
        rule('plain', { allow_summaries: true }),
        rule('off'),
        rule('scoped', { allow_summaries: true, export_scopes: ['region'], owners: ['moss'] }),
      ],
    })
    const leaves = (name: string, scope: 'zone' | 'region' | null, at: number, cluster = 'moss') =>
      verdict(policy.summaryExport(name, cluster, scope, at))
    expect(leaves('w', 'zone', 99)).toBe('-cutover_closed')
    expect(leaves('w', 'region', 120)).toBe('-cutover_scope_denied')
    expect(leaves('w', null, 120)).toBe('-cutover_scope_denied')
    expect(leaves('w', 'zone', 120)).toBe('-summaries_disabled')
    expect(leaves('w', 'zone', 150)).toBe('+summary_allowed')
    expect(leaves('w', 'region', 500)).toBe('-scope_denied')
    expect(leaves('plain', null, 1)).toBe('+summary_allowed')
    expect(leaves('off', null, 1)).toBe('-summaries_disabled')
    expect(leaves('scoped', null, 1)).toBe('-scope_denied')
    expect(leaves('scoped', 'region', 1)).toBe('+summary_allowed')
    expect(leaves('scoped', 'region', 1, 'fern')).toBe('-owner_denied')
    expect(leaves('unknown', null, 1)).toBe('+no_policy')
  })

  it('reports invalid rules with the messages of the protocol', () => {
    expect(readRules([{ namespace: '' }, { namespace: 'a' }, { namespace: 'a' }]).problems).toEqual(
      ['rules[0].namespace is empty', 'rules[2].namespace duplicate: a'],
    )
    expect(
      readRules({
        namespace: 'a',
        cutover_windows: [
          { starts_at: 0 },
          { starts_at: 5, ends_at: 5 },
          { starts_at: 5, ends_at: 6 },
        ],
      }).problems,
    ).toEqual([
      'rules[0].cutover_windows[0].starts_at invalid',
      'rules[0].cutover_windows[1].ends_at before starts_at',
    ])
  })

  it('limits the number of rules', () => {
    const many = Array.from({ length: 10_001 }, (_, index) => rule(`n${index}`))
    expect([ruleProblems(many), readRules(many).problems]).toEqual(
      Array(2).fill(['there are 10001 rules, and the limit is 10000']),
    )
  })

  it('keeps its current rules when the new ones are invalid', () => {
    const policy = policyOf({ rules: [rule('a')] })
    expect(() => policy.apply({ enabled: false, defaultAllow: false, rules: [rule(' ')] })).toThrow(
      PolicyRulesError,
    )
    expect([policy.enabled, policy.defaultAllow, policy.ruleFor('a')?.namespace]).toEqual([
      true,
      true,
      'a',
    ])
  })
})
