import { expect, it } from 'vitest'
import { finding } from '../../../../test/support/cause-bench.ts'
import type { Finding } from '../../../core/telemetry/index.ts'
import type { ProblemOrigin, WaitChain } from '../../../core/wire/index.ts'
import { withCommonEnds } from './common-ends.ts'

type Traits = Partial<Finding>
const at = (is: ProblemOrigin['is'], name: string, service?: string): Traits => ({
  origin: { is, step: { kind: 'call', name, ...(service && { service }) } },
})
const waiting = (subject: string, end: string, work: string, links = 1): Traits => ({
  waits: {
    subject,
    end,
    work,
    is_cause: true,
    links: Array.from({ length: links }),
  } as unknown as WaitChain,
})
const SERVER: Traits = { work: { kind: 'dependency', name: 'db' } }
const ROUTE: Traits = { work: { kind: 'route', name: 'GET /', service: 'shop' } }
const BLOCKED: Traits = { work: { kind: 'resource', name: 'event_loop' }, profile: 'p' }
const CALL: Traits = { work: { kind: 'call', name: 'quote' } }

/** Returns the place of the finding that stands for both, in both orders of the reports. */
function leaders(one: Traits, other: Traits): unknown[] {
  const pair = [one, other].map((traits, no) =>
    finding('work_slower', { place: `${no}`, since: 100, ...traits }),
  )
  return [pair, pair.toReversed()].map(
    (all) => [...withCommonEnds(all, new Map()).values()][0]?.place,
  )
}

it.each<[Traits, Traits, string | undefined]>([
  [at('link', 'f', 'stock'), at('link', 'g', 'stock'), '0'],
  [at('link', 'f', 'stock'), at('instance', 'f', 'stock'), undefined],
  [at('link', 'f'), at('link', 'g'), undefined],
  [at('work', 'f', 'stock'), at('work', 'g', 'stock'), undefined],
  [at('undecided', 'f'), at('undecided', 'f'), undefined],
  [at('work', 'f'), { ...at('work', 'f'), since: 40 }, '1'],
  [at('work', 'f'), { ...at('work', 'f'), since: 39 }, undefined],
  [at('work', 'f'), { ...at('work', 'f'), code: 'zero_rule', since: 150 }, '1'],
  [at('work', 'f'), { ...at('work', 'f'), minor: true }, undefined],
  [at('work', 'f'), { ...at('work', 'f'), profile: 'p' }, undefined],
  [{ ...BLOCKED, code: 'event_loop_delayed' }, { ...BLOCKED, code: 'event_loop_stalled' }, '1'],
  [{ ...BLOCKED, node: 'b', nodes: ['b'] }, BLOCKED, undefined],
  [{ ...BLOCKED, nodes: ['a', 'b'] }, BLOCKED, undefined],
  [SERVER, SERVER, '0'],
  [SERVER, { ...SERVER, code: 'work_failing' }, undefined],
  [ROUTE, ROUTE, '0'],
  [CALL, CALL, undefined],
  [waiting('db', 'edge', 'f', 2), { ...waiting('db', 'edge', 'g'), since: 900 }, '1'],
  [waiting('lock', 'leak', 'f'), waiting('lock', 'leak', 'f'), '0'],
  [waiting('lock', 'leak', 'f'), waiting('lock', 'leak', 'g'), undefined],
  [waiting("signal 'paid'", 'edge', 'f'), waiting("signal 'paid'", 'edge', 'g'), undefined],
])('case %#: joins two findings only if they end at one place', (one, other, leader) => {
  expect(leaders(one, other)).toEqual([leader, leader])
})

it('does not join an origin because of the end of its consequence', () => {
  const [effect, other] = [finding('a', at('work', 'f')), finding('b', at('work', 'f'))]
  const causeOf = new Map([[effect, finding('cause')]])
  expect(withCommonEnds([effect, other], causeOf)).toEqual(causeOf)
})
