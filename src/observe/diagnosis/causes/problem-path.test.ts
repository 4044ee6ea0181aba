import { expect, it } from 'vitest'
import { finding } from '../../../../test/support/cause-bench.ts'
import { callingWork } from '../../../core/base/index.ts'
import { type Finding, faults } from '../../../core/telemetry/index.ts'
import type { PathStep, ProblemOrigin } from '../../../core/wire/index.ts'
import { pathOf } from './problem-path.ts'

const harmed = (label: string, more: Partial<Finding> = {}, harm = 1) =>
  finding('work_failing', { work: { ...callingWork(label), harm }, ...more })
const at = (is: ProblemOrigin['is'], label: string) => ({
  origin: { is, step: callingWork(label) },
})
const calledBy = (...callers: string[]) => ({
  causes: callers.map((caller) => faults.childDelayed({ caller })),
})
const text = ({ name, service }: PathStep) => (service ? `${name}@${service}` : name)

/** Each walk lists its findings in order. The first one ends at the root. */
function placeOf(...walks: Finding[][]): string {
  const root = walks[0]?.at(-1) as Finding
  const causeOf = new Map(
    walks.flatMap((all) => all.slice(1).map((next, no) => [all[no] as Finding, next] as const)),
  )
  const { origin, path } = pathOf(root, [...causeOf.keys()], causeOf)
  return origin && path ? `${path.map(text).join(' ')}, ${origin.is} ${text(origin.step)}` : ''
}

const ENTRY = harmed('route@shop:/buy')
const DOWN = finding('peer_vanished')
const GONE = finding('function_gone', { causes: [faults.failing({ kind: 'call', name: 'pay' })] })
const rule = (name: string) => finding('function_failing', { work: { kind: 'call', name } })
const LOAD = faults.traffic('surged', { kind: 'call', name: 'pay' })
const surge = (label: string, causes = [LOAD]) => harmed(label, { code: 'work_surged', causes })

it.each<[string, Finding[], string]>([
  [
    'a rule that knows no service',
    [ENTRY, harmed('call:pay', { service: 'till' }), rule('pay')],
    '/buy@shop pay@till, work pay@till',
  ],
  [
    'a link',
    [ENTRY, harmed('dependency:lb', at('link', 'route@till:/pay'))],
    '/buy@shop /pay@till, link /pay@till',
  ],
  ...[[], [harmed('dependency:lb', at('link', 'route@till:/pay'))]].map(
    (address): [string, Finding[], string] => [
      'a link that is slow only for a blocked caller',
      [
        harmed('route@shop:/buy', at('link', 'route@till:/pay')),
        ...address,
        finding('event_loop_delayed', { causes: [faults.loopStalled('a')] }),
      ],
      '/buy@shop, instance /buy@shop',
    ],
  ),
  [
    'a link whose caller has no finding',
    [
      harmed('dependency:lb', {
        ...at('link', 'route@till:/pay'),
        ...calledBy('route@shop:/buy', 'call:other'),
      }),
    ],
    '/buy@shop /pay@till, link /pay@till',
  ],
  [
    'the route that the last caller asks',
    [
      harmed('route@shop:/buy', at('instance', 'route@till:/price')),
      harmed('dependency:lb', at('instance', 'route@till:/pay')),
      DOWN,
    ],
    '/buy@shop /price@till, instance /price@till',
  ],
  [
    'a callee behind an address',
    [ENTRY, harmed('dependency:lb', at('work', 'route@till:/pay')), harmed('route@till:/pay')],
    '/buy@shop /pay@till, work /pay@till',
  ],
  [
    'a store behind a callee without a finding',
    [harmed('call:buy', at('work', 'call:pay')), harmed('dependency:db', calledBy('call:pay'))],
    'buy pay db, work db',
  ],
  [
    'another child than the stated one',
    [harmed('call:buy', at('work', 'call:pay')), harmed('dependency:db', calledBy('call:buy'))],
    'buy db, work db',
  ],
  [
    'candidates',
    [harmed('call:buy', { ...at('undecided', 'call:pay'), ...calledBy('call:other') })],
    'buy, undecided pay',
  ],
  [
    'a lost node, and not its caller',
    [ENTRY, rule('order'), GONE, DOWN],
    '/buy@shop order pay, instance pay',
  ],
  [
    'the service of a lost node',
    [harmed('call:order', at('instance', 'call@till:pay')), rule('order'), GONE, DOWN],
    'order pay@till, instance pay@till',
  ],
  [
    'the limit of some nodes',
    [ENTRY, finding('limit_near', { subject: 'heap', nodes: ['a'] })],
    '/buy@shop, instance /buy@shop',
  ],
  [
    'a rule about no node',
    [ENTRY, finding('queue_full', { subject: 'mails' })],
    '/buy@shop, work /buy@shop',
  ],
  [
    'added load',
    [
      ENTRY,
      harmed('call:pay', { parts: [{ effect: LOAD, share: 1, isUpward: true }] }),
      surge('call:pay'),
      harmed('call:cron'),
      surge('route@shop:/feed', []),
    ],
    '/buy@shop pay, load /feed@shop',
  ],
  [
    'nothing, if no work is harmed',
    [
      harmed('call:f', { code: 'work_stopped' }),
      harmed('resource:heap'),
      harmed('call:g', { code: 'alert_active' }),
      GONE,
      DOWN,
    ],
    '',
  ],
])('leads to %s', (_, findings, place) => {
  expect(placeOf(findings)).toBe(place)
})

it('begins at the most harmed work that no other harmed work calls, in any order', () => {
  const [store, callee] = [harmed('dependency:db'), harmed('call:pay')]
  const walks = [
    [harmed('call:a', {}, 2), store],
    [harmed('call:c', {}, 2), callee, store],
    [harmed('call:b', {}, 2), callee],
    [harmed('call:mild'), harmed('call:deep'), callee],
    [harmed('call:pay', {}, 9), store],
    [harmed('step:flow/step', {}, 9), store],
  ]
  for (const all of [walks, walks.toReversed()]) expect(placeOf(...all)).toBe('b pay db, work db')
})

it('includes the entry that floods its callee', () => {
  const flooded = harmed('call:pay', { parts: [{ effect: LOAD, share: 1, isUpward: true }] }, 9)
  expect(placeOf([flooded, surge('call:pay'), ENTRY])).toBe('/buy@shop, work /buy@shop')
})

it('keeps the last 16 steps', () => {
  const chain = Array.from({ length: 18 }, (_, no) => harmed(`call:${no}`))
  expect(placeOf(chain)).toMatch(/^2 3 .* 17, work 17$/)
})
