/** Two replicas work on one erasure. Each has its own clock, so that one of them can be frozen. */
import { expect, it, vi } from 'vitest'
import { createVirtualEnv } from '../../../src/core/base/index.ts'
import type { AuditRecord } from '../../../src/core/wire/index.ts'
import { ORDERS } from '../../../src/jobs/server/erasure/erasure-order.ts'
import { Erasures, type ErasuresDeps } from '../../../src/jobs/server/erasure/erasures.ts'
import { openMemoryStorage } from '../../../src/jobs/storage/index.ts'
import {
  createFabricAudit,
  type FabricAuditDeps,
} from '../../../src/node/management/fabric/fabric-audit.ts'

const target = { tags: { customer: 'c' } }
const REQUEST = { target, cleanupMs: 0, isDryRun: false, actor: 'Ada', address: '' }
const ONE_RECORD = [{ text: 'the data with the tags customer=c was erased: 1 schedule' }]

function setUp() {
  const { keys } = openMemoryStorage()
  const records: AuditRecord[] = []
  const written = () => records.filter(({ outcome }) => outcome === 'done')
  let schedules = 1
  function replica(seed: number) {
    const env = createVirtualEnv({ seed })
    const gates = new Map<string, Promise<void>>()
    const ask = vi.fn(async (_: unknown, { step }: { step: string }) => {
      await gates.get(step)
      return step === 'unschedule' && schedules > 0 ? schedules-- : undefined
    })
    const access = {
      allQueues: async () => [{ name: 'mails', ask }],
      ownerlessClones: async () => [],
    }
    const host = {
      isShared: true,
      keys: () => keys,
      eraseEvidence: async () => false,
      isAudited: vi.fn(async (id: string) => written().some((one) => one.id === id)),
      async audit(record: object) {
        await gates.get('audit')
        const place = { at: records.length, node_id: `${seed}`, through: null }
        records.push({ ...record, ...place } as AuditRecord)
      },
    }
    const erasures = new Erasures({ env, access, host, jobs: {} } as unknown as ErasuresDeps)
    function holdAt(step: string) {
      const gate = Promise.withResolvers<void>()
      gates.set(step, gate.promise)
      return gate
    }
    async function sweepLater(): Promise<void> {
      await env.advance(16_000)
      void erasures.sweep({ resumes: true })
      await env.advance(0)
    }
    return { ask, env, erasures, holdAt, host, sweepLater }
  }
  async function listed() {
    const audit = { list: async () => written() }
    const deps = { audit, asking: { askAll: async () => [] }, others: () => [] }
    return (await createFabricAudit(deps as unknown as FabricAuditDeps).view(0, 100)).rows
  }
  return { first: replica(1), second: replica(2), keys, listed, records, written }
}

it.each([
  ['unschedule', 'resolve'],
  ['rewrite', 'resolve'],
  ['rewrite', 'reject'],
] as const)('writes one record after a freeze in %s, which ends by %s', async (step, end) => {
  const { first, keys, second, written } = setUp()
  const gate = first.holdAt(step)
  const erasing = first.erasures.erase('a', REQUEST).catch(String)
  await second.sweepLater()
  expect(written()).toMatchObject(ONE_RECORD)
  gate[end]()
  await erasing
  await second.sweepLater()
  expect(written()).toMatchObject(ONE_RECORD)
  expect(await keys.list(ORDERS, '', 0)).toEqual([])
})

it('counts what the other replica has erased meanwhile', async () => {
  const { first, second, written } = setUp()
  const [start, end] = [first.holdAt('unschedule'), first.holdAt('rewrite')]
  const takeover = second.holdAt('unschedule')
  const erasing = first.erasures.erase('a', REQUEST)
  await second.sweepLater()
  for (const gate of [start, takeover, end]) {
    gate.resolve()
    await first.env.advance(0)
  }
  expect(await erasing).toMatchObject({ schedules: 1 })
  expect(written()).toMatchObject(ONE_RECORD)
})

it('lists one record after a freeze in the middle of writing it', async () => {
  const { first, listed, second } = setUp()
  const gate = first.holdAt('audit')
  const erasing = first.erasures.erase('a', REQUEST)
  await second.sweepLater()
  gate.resolve()
  await erasing
  expect(await listed()).toMatchObject(ONE_RECORD)
})

it('lists one record if the audit log was too slow to confirm it', async () => {
  const { first, listed, second } = setUp()
  for (const { host } of [first, second]) host.isAudited.mockResolvedValue(false)
  await first.erasures.erase('a', REQUEST)
  await second.sweepLater()
  expect(await listed()).toMatchObject(ONE_RECORD)
})

it("lists one record for an operator's action, with its reason", async () => {
  const { first, listed, second } = setUp()
  const gate = first.holdAt('unschedule')
  const erasing = first.erasures.erase('a', REQUEST, { isRecorded: true })
  await second.sweepLater()
  gate.resolve()
  await erasing
  await first.host.audit({
    id: 'a',
    outcome: 'done',
    text: '',
    action: 'tags.erase',
    reason: 'law',
  })
  expect(await listed()).toMatchObject([{ ...ONE_RECORD[0], reason: 'law' }])
})

it('gives the records of a failure and of the later success different ids', async () => {
  const { first, records, second } = setUp()
  first.ask.mockRejectedValue(new Error('down'))
  await expect(first.erasures.erase('a', REQUEST)).rejects.toThrow('down')
  await second.sweepLater()
  await expect(first.erasures.erase('b', REQUEST, { isRecorded: true })).rejects.toThrow('down')
  await first.host.audit({ id: 'b', outcome: 'refused' })
  await second.sweepLater()
  expect(new Set(records.map(({ id }) => id)).size).toBe(4)
})

it('does not take over its own erasure when it wakes up', async () => {
  const { first, keys } = setUp()
  first.holdAt('unschedule')
  void first.erasures.erase('a', REQUEST)
  await first.env.advance(0)
  const stored = JSON.parse(`${await keys.get(ORDERS, 'a', 0)}`)
  await keys.put(ORDERS, 'a', JSON.stringify({ ...stored, savedMs: stored.savedMs - 16_000 }), null)
  void first.erasures.sweep({ resumes: true })
  await first.env.advance(0)
  expect(first.ask).toHaveBeenCalledOnce()
})
