import { expect, it } from 'vitest'
import { type Problem, REFUSED_REQUEST } from '../../../core/wire/index.ts'
import { inAgreement } from './agreement.ts'
import type { Facts } from './wording.ts'

const NOTHING = { chain: [], run: null, ruled_out: [] }

it('does not answer a question about an ended problem with a present one', () => {
  const work = { kind: 'call', name: 'quote' }
  const present = { severity: 'warning', work, consequences: [], until: null } as unknown as Problem
  const facts = { verdict: 'unknown', subject: work, ...NOTHING } as unknown as Facts
  const ended = { ...present, until: 100 }
  expect(inAgreement({ ...facts, problem: ended }, [present]).problem).toBe(ended)
  expect(inAgreement({ ...facts, problem: null }, [present]).problem).toBe(present)
})

it.each([
  [{ summary: "Calls of 'quote' fail. The error is: PostgreSQL is no valid choice." }, 'unchanged'],
  [{ summary: '', related_work: { kind: 'database', name: 'PostgreSQL' } }, 'finding'],
])('goes by the work of a problem, and not by its words: %j', (fields, verdict) => {
  const present = { severity: 'warning', subjects: [], consequences: [], ...fields }
  const subject = { kind: 'database', name: 'PostgreSQL' }
  const facts = { verdict: 'unchanged', subject, problem: null, ...NOTHING }
  expect(inAgreement(facts as unknown as Facts, [present as unknown as Problem]).verdict).toBe(
    verdict,
  )
})

it('does not call work unexplained that the doctor lists below a lost node', () => {
  const work = { kind: 'call', name: 'quote' }
  const problem = { code: 'peer_vanished', subjects: [], consequences: [{ work }] }
  const facts = { verdict: 'unexplained', subject: work, problem, ...NOTHING }
  expect(inAgreement(facts as unknown as Facts, []).verdict).toBe('finding')
})

const route = { kind: 'route', name: 'GET /cart' }
const server = { kind: 'dependency', name: 'db.test' }
const refusals = { code: 'work_lost', work: route, consequences: [] }

it.each([
  ['a changed answer', 'finding', { ...refusals, related_work: server }],
  ['a failing server', 'finding', { code: 'work_failing', work: server, consequences: [refusals] }],
  ['no known cause', 'unexplained', refusals],
])('gives refusals with %s the verdict %s', (_cause, verdict, problem) => {
  const chain = [{ work: { ...route, operation: REFUSED_REQUEST }, measure: 'rate' }]
  const facts = { verdict: 'unexplained', subject: route, problem, ...NOTHING, chain }
  expect(inAgreement(facts as unknown as Facts, []).verdict).toBe(verdict)
})

it.each(['event_loop_stalled', 'cpu_starved'])('blames no child for what %s explains', (code) => {
  const problem = { code, subjects: [], consequences: [{ code: 'work_slower', work: route }] }
  const chain = [
    { work: route, terms: [{ work: server, is_cause: true }] },
    { work: server, terms: [] },
  ]
  const found = { chain, not_measured: [{ what: 'remote' }] }
  const facts = { verdict: 'explained', subject: route, problem, ...NOTHING, ...found }
  expect(inAgreement(facts as unknown as Facts, [])).toMatchObject({
    verdict: 'finding',
    chain: [{ work: route, terms: [{ is_cause: false }] }],
    not_measured: [],
  })
})

it.each([
  ['orders', 'finding'],
  ['stock', 'unchanged'],
])('keeps the routes of services apart: that of %s gets the verdict %s', (service, verdict) => {
  const work = { ...route, service: 'orders' }
  const present = { severity: 'warning', work, consequences: [] } as unknown as Problem
  const facts = { verdict: 'unchanged', subject: { ...route, service }, problem: null, ...NOTHING }
  expect(inAgreement(facts as unknown as Facts, [present]).verdict).toBe(verdict)
})
