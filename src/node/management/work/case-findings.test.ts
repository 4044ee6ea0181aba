import { expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { type Finding, WorkTable } from '../../../core/telemetry/index.ts'
import { attributesFrom } from '../../../core/wire/index.ts'
import { CaseDeliveries } from './case-deliveries.ts'
import { CaseFindings } from './case-findings.ts'
import { OwnWork } from './own-work.ts'

const finding = {
  code: 'function_failing',
  subject: 'quote',
  summary: 'It fails.',
  badCases: { kind: 'call', name: 'quote', symptom: 'failed' },
} as Finding

/** The node with the finding has only bad cases, and the other one only good ones. */
async function setUp({ aheadSeconds = 0, siblings = 1 } = {}) {
  const env = createVirtualEnv({ seed: 1 })
  const nodeOf = (nodeId: string, ahead: number) => {
    const clock = { ...env.clock, wall: () => env.clock.wall() + ahead }
    const table = new WorkTable({ ...env, clock }, () => nodeId)
    const history = new OwnWork({ ...env, clock }, table, 'shop')
    return { nodeId, clock, clusterId: 'shop', history, cases: table.cases }
  }
  const [own, other] = [nodeOf('a', 0), nodeOf('b', aheadSeconds)]
  for (let at = 0; at < 400; at++) {
    const isBad = at % 2 === 0
    const { cases } = isBad ? own : other
    const attributes = attributesFrom('application', [['country', isBad ? 'foreign' : 'home']])
    if (cases.draws('call', 'quote', 1, isBad, env.clock.monotonic()))
      cases.keep({ id: `${at}`, ms: 1, error: isBad ? 'no' : '', labels: {}, attributes })
    await env.advance(100)
  }
  const findings = new CaseFindings({ ...own, siblingCount: () => siblings })
  const deliveries = new CaseDeliveries(other)
  findings.attach([finding])
  return {
    findings,
    history: own.history,
    /** Returns what the other node would bring with its next poll. */
    async poll(cluster = 'shop') {
      deliveries.prepare('a', cluster, findings.wanted())
      await env.advance(5_000)
      return deliveries.take('a')
    },
    async sentence() {
      await env.advance(10_000)
      findings.attach([finding])
      await env.advance(1_000)
      return findings.attach([finding])[0]?.detail
    },
  }
}

it.each([-3_600, 0, 3_600])('uses the cases of a node whose clock is %i s ahead', async (ahead) => {
  const { findings, poll, sentence } = await setUp({ aheadSeconds: ahead })
  findings.receive(await poll(), 'shop')
  expect(await sentence()).toContain("Only calls with one value of the attribute 'country' fail")
})

it('sends cases once, within the size that was asked for, and not to another cluster', async () => {
  const { findings, poll, sentence } = await setUp({ siblings: 200 })
  expect(await poll('other')).toBeUndefined()
  const [request] = findings.wanted()
  Object.assign(request as object, { charactersMax: 4_000 })
  const delivery = await poll()
  expect(JSON.stringify(delivery?.reports[0]?.report).length).toBeLessThanOrEqual(4_000)
  expect(await poll()).toBeUndefined()
  findings.receive(delivery, 'shop')
  expect(await sentence()).toContain('Only calls')
})

it('answers a question of another cluster without the values of attributes', async () => {
  const { history } = await setUp()
  const query = { kind: 'call', name: 'quote', since: 0, until: 1, symptom: 'failed' } as const
  expect(JSON.stringify(await history.answers.workCases(query, 'shop'))).toContain('foreign')
  expect(JSON.stringify(await history.answers.workCases(query, 'other'))).not.toContain('foreign')
})

it('ignores the cases of another cluster, and malformed ones', async () => {
  const { findings, poll, sentence } = await setUp()
  const delivery = await poll()
  findings.receive(delivery, 'other')
  const reports = delivery?.reports.map(({ id }) => ({ id, report: { samples: [null] } }))
  for (const wrong of [7, {}, { ...delivery, reports }]) findings.receive(wrong, 'shop')
  expect(await sentence()).toBeUndefined()
})
