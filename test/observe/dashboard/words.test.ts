/** Tests the text formatting and the map layout of the dashboard, without a browser. */
import { describe, expect, it } from 'vitest'
import { layOut } from '../../../ui/src/map/layout.ts'
import { alike, gist } from '../../../ui/src/parts/alike.ts'
import {
  amount,
  clock,
  duration,
  megabytes,
  named,
  percent,
  wordAt,
} from '../../../ui/src/words.ts'

describe('formatting of numbers and names in the dashboard', () => {
  it('distinguishes unknown, zero and nearly zero', () => {
    expect([null, 0, 0.01, 0.3, 29, 1_204.4].map(amount)).toEqual([
      '–',
      '0',
      '< 0.1',
      '0.3',
      '29.0',
      '1,204',
    ])
    expect([null, 0, 0.001, 3.8].map(percent)).toEqual(['–', '0', '< 0.01', '3.80'])
    expect([null, 0, 36_864, 3_000_000].map(megabytes)).toEqual(['–', '0', '< 1', '3'])
  })

  it('shows the day only if it is not today', () => {
    const now = new Date(2027, 0, 14, 3, 12).getTime() / 1000
    expect(clock(now - 1_860, now)).toBe('02:41')
    expect(clock(now - 6 * 3_600, now)).toBe('Wed 21:12')
    expect(clock(now + 7 * 86_400 - 1_000, now)).toBe('21 Jan 02:55')
    expect(clock(now - 20 * 86_400, now)).toBe('25 Dec 03:12')
    expect(clock(now + 3_650 * 86_400, now)).toMatch(/^\d+ Jan 20\d\d 03:12$/)
    expect([8, 1_860, 12_000, 187_200].map(duration)).toEqual([
      '8 s',
      '31 min',
      '3 h 20 min',
      '2 d 4 h',
    ])
  })

  it('finds a name only as a whole word', () => {
    const text = 'Node us-pay-1 of cluster us has lost us/payments, and shop.us is gone: us.'
    expect(wordAt(text, 'us')).toBe(text.indexOf('us has'))
    expect(wordAt(text, 'us', text.indexOf('us has') + 1)).toBe(text.lastIndexOf('us.'))
    expect(wordAt(text, 'us-pay-1')).toBe(5)
    expect(wordAt(text, 'pay')).toBe(-1)
    expect(wordAt("queue 'mails' fails", 'mails')).toBe(7)
    expect(wordAt('anything', '')).toBe(-1)
  })

  it('groups texts that differ only in counts and names', () => {
    const texts = ['n1 was refused 3 times', 'n2 was refused 12 times', 'n1 was slow']
    const rows = alike(texts, (text) => gist(text, ['n1', 'n2']))
    expect(rows.map(({ all, latest }) => [latest, all.length])).toEqual([
      ['n1 was refused 3 times', 2],
      ['n1 was slow', 1],
    ])
  })

  it('escapes control characters in names, and truncates long names at a character boundary', () => {
    expect(named('a\u202eb\nc')).toBe('a\\u202eb↵c')
    expect(named(`${'x'.repeat(78)}😀😀`)).toBe(`${'x'.repeat(78)}…`)
  })
})

describe('the map', () => {
  const clusters = (names: string) => names.split(' ').map((id) => ({ id, size: 3 }))

  it('puts a chain of clusters into a row, each beside its neighbours', () => {
    const { cells } = layOut({
      clusters: clusters('alpha beta gamma'),
      links: [
        ['alpha', 'beta'],
        ['beta', 'gamma'],
      ],
    })
    const order = [...cells].sort((a, b) => a.column - b.column).map(({ id }) => id)
    expect(order).toEqual(['alpha', 'beta', 'gamma'])
  })

  it('groups clusters that are linked only to the same hubs into one block', () => {
    const sites = Array.from({ length: 30 }, (_, i) => `site-${i}`)
    const links = sites.map((site) => [site, 'hub'] as const)
    const { blocks, cells } = layOut({
      clusters: clusters(['hub', 'web', ...sites].join(' ')),
      links: [...links, ['hub', 'web']],
    })
    expect(cells.map(({ id }) => id)).toContain('hub')
    expect(blocks).toMatchObject([{ hubs: ['hub'], clusters: expect.arrayContaining(sites) }])
  })
})
