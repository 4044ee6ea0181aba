import { expect, it } from 'vitest'
import { finding } from '../../../../test/support/cause-bench.ts'
import { type Finding, faults, suspected } from '../../../core/telemetry/index.ts'
import type { WaitChain } from '../../../core/wire/index.ts'
import { leadFor, leadsAmong, leadText, remedyWithLead } from './leads.ts'

type Traits = Partial<Finding>
const chain = (end: string, is_cause = true) => ({ waits: { end, is_cause } as WaitChain })
const SLOW = finding('work_slower', { since: 1_000, work: { kind: 'call', name: 'quote' } })
const CONTENTION = finding('database_strained', {
  since: 1_000,
  work: { kind: 'database', name: 'db', operation: 'contention' },
})
const ISSUER = finding('work_failing', {
  since: 1_000,
  work: { kind: 'dependency', name: 'issuer' },
})
const MEMORY = finding('memory_short', { causes: [faults.memoryShort('a')], subject: 'heap' })
const CLOCK = finding('clock_skewed', { effects: [faults.nodeFrozen('a')] })
const REFUSED: Traits = { effects: [faults.tokenRefused('c')] }
const SUSPECTS: Traits = { effects: [suspected(faults.memoryShort('a'))], cases: { kind: 'call' } }
const ON_A: Traits = { nodes: ['a'] }

it.each<[Finding, Traits, Traits, boolean]>([
  [CONTENTION, { since: 940 }, {}, true],
  [CONTENTION, { since: 1_061 }, {}, false],
  [CONTENTION, {}, { code: 'work_surged' }, false],
  [CONTENTION, {}, { work: { kind: 'dependency', name: 'db' } }, false],
  [
    CONTENTION,
    {},
    { work: { kind: 'dependency', name: 'db' }, effects: [faults.statementsDegraded('c')] },
    true,
  ],
  [CONTENTION, {}, { profile: 'p' }, false],
  [CONTENTION, {}, chain('leak'), false],
  [CONTENTION, {}, chain('leak', false), true],
  [CONTENTION, {}, chain('edge'), true],
  [CONTENTION, {}, { afterChange: 'A deploy.' }, true],
  [CONTENTION, {}, { code: 'work_failing' }, true],
  [CONTENTION, {}, { afterChange: 'A deploy.', code: 'work_failing' }, false],
  [CONTENTION, {}, REFUSED, false],
  [ISSUER, {}, {}, false],
  [ISSUER, {}, REFUSED, true],
  [ISSUER, { since: 1_001 }, REFUSED, false],
  [ISSUER, { since: -85_400 }, REFUSED, true],
  [ISSUER, { since: -85_401 }, REFUSED, false],
  [ISSUER, { subject: 'quote' }, REFUSED, false],
  [ISSUER, { minor: true }, REFUSED, false],
  [ISSUER, { code: 'work_slower' }, REFUSED, false],
  [ISSUER, { causes: [faults.childFailing({ caller: 'call:f' })] }, REFUSED, false],
  [MEMORY, {}, SUSPECTS, true],
  [MEMORY, {}, {}, false],
  [MEMORY, { explainsCases: { kinds: ['call'] } }, SUSPECTS, true],
  [MEMORY, { explainsCases: { kinds: ['run'] } }, SUSPECTS, false],
  [MEMORY, {}, { ...SUSPECTS, profile: 'p' }, false],
  [MEMORY, {}, { ...SUSPECTS, ...chain('edge') }, false],
  [CLOCK, {}, ON_A, true],
  [CLOCK, {}, { nodes: ['b'] }, false],
  [CLOCK, {}, { nodes: ['a', 'b'] }, false],
  [CLOCK, {}, { ...ON_A, code: 'queue_full' }, false],
  [CLOCK, {}, { ...ON_A, profile: 'p' }, false],
  [CLOCK, {}, { ...ON_A, ...chain('edge') }, false],
  [CLOCK, {}, { ...ON_A, causes: [faults.nodeFrozen('a')] }, false],
  [CLOCK, { subject: 'b' }, ON_A, false],
  [CLOCK, { minor: true }, ON_A, false],
  [CLOCK, { severity: 'info' }, ON_A, false],
  [CLOCK, { explainsMs: 1 }, ON_A, false],
  [CLOCK, { code: 'work_slower' }, ON_A, false],
  [CLOCK, { code: 'alert_active' }, ON_A, false],
])(
  'case %#: takes a fault for a lead only if nothing speaks against it',
  (base, lead, problem, isLead) => {
    const candidate = { ...base, ...lead }
    expect(leadFor({ ...SLOW, ...problem }, leadsAmong([candidate]))).toBe(
      isLead ? candidate : undefined,
    )
  },
)

it('takes no fault for a lead that other nodes have too', () => {
  const leads = leadsAmong([CLOCK, { ...CLOCK, node: 'b', subject: 'b' }])
  expect(leadFor({ ...SLOW, ...ON_A }, leads)).toBeUndefined()
})

it.each<[Finding, string[], string, RegExp]>([
  [
    { ...CONTENTION, detail: 'Held.' },
    ['a'],
    'Since about the same time, database_strained. Held.',
    /^Mend it\.$/,
  ],
  [ISSUER, [], 'In the background, work_failing.', /^If issuer issues the refused tokens/],
  [CLOCK, ['a'], 'This may be related: clock_skewed.', /^Fix the other problem of that node first/],
  [CLOCK, ['a', 'b'], 'This may be related: clock_skewed.', /^Mend it\.$/],
  [CLOCK, ['b'], 'This may be related: clock_skewed.', /^Mend it\.$/],
])('case %#: states a lead beside the problem', (lead, nodes, text, remedy) => {
  expect(leadText(lead)).toBe(text)
  expect(remedyWithLead({ ...SLOW, nodes }, lead)).toMatch(remedy)
})
