/** A declaration that has lost `messageTtlSeconds` ends the expiry. In virtual time. */
import * as fc from 'fast-check'
import { expect, it, onTestFinished } from 'vitest'
import { createTestFabric } from '../../../src/testing.ts'
import { sampled } from '../../support/sampled.ts'

async function setUp(isStored: boolean, nodes = 1) {
  const fabric = await createTestFabric({
    nodes,
    seed: 1,
    disks: isStored,
    settings: isStored ? { persistenceConfig: { mode: 'memory' } } : {},
  })
  onTestFinished(() => fabric.close())
  expect(await fabric.until(() => fabric.converged(), 60_000)).toBe(true)
  return fabric
}

it.each([false, true])('keeps what already waits (after a restart: %s)', async (isStored) => {
  const fabric = await setUp(isStored)
  const declare = async (expiry: { messageTtlSeconds?: number }) => {
    await fabric.settle(fabric.node(0).declareQueue('mails', { maxRetries: 5, ...expiry }))
    const worker = fabric.node(0).workflow('greet', () => 1, { queue: expiry })
    await fabric.settle(worker.ready)
    await fabric.settle(worker.stop())
  }
  await declare({ messageTtlSeconds: 120 })
  await fabric.settle(fabric.node(0).anywhere.queues.pause('workflow.greet'))
  await fabric.settle(fabric.node(0).send('mails', 'ready'))
  await fabric.settle(fabric.node(0).send('mails', 'delayed', { delaySeconds: 200 }))
  const { id } = await fabric.settle(fabric.node(0).workflows.start('greet', null))
  if (isStored) await fabric.restart(0)
  await declare({})
  await fabric.advance(300_000)
  const node = fabric.node(0)
  expect(await fabric.settle(node.anywhere.queues.peek('mails'))).toHaveLength(2)
  expect((await fabric.settle(node.workflows.get('greet', id).status())).state).toBe('waiting')
})

it('does not come back when a replica declares a lost queue again', async () => {
  const fabric = await setUp(false, 2)
  await fabric.settle(fabric.node(0).declareQueue('mails'))
  await fabric.settle(fabric.node(1).declareQueue('mails', { messageTtlSeconds: 5 }))
  await fabric.settle(fabric.node(1).declareQueue('mails', { maxRetries: 5 }))
  await fabric.stop(0)
  await fabric.advance(5_000)
  expect(fabric.node(1).queues?.get('mails')?.config).toMatchObject({
    max_retries: 5,
    message_ttl_seconds: null,
  })
})

it('ends only the value that the previous declaration named', async () => {
  const fabric = await setUp(true)
  const step = fc.record({
    kind: fc.constantFrom('named', 'omitted', 'bare', 'update', 'update', 'restart'),
    seconds: fc.constantFrom(10, 20, null),
  })
  let queues = 0
  const check = fc.asyncProperty(
    fc.constantFrom(30, null),
    fc.array(step, { minLength: 1, maxLength: 6 }),
    async (created, steps) => {
      const name = `queue-${++queues}`
      const call = (fun: string, config?: object) => fabric.call(0, fun, name, config)
      await fabric.settle(fabric.node(0).declareQueue('first'))
      await call('queue_create', { message_ttl_seconds: created })
      let [declared, inForce]: (number | null)[] = [null, created]
      for (const { kind, seconds } of steps) {
        if (kind === 'restart') await fabric.restart(0)
        if (kind === 'bare') await call('queue_declare', {})
        if (kind === 'update' || kind === 'named') {
          const fun = kind === 'update' ? 'queue_update' : 'queue_declare'
          await call(fun, { message_ttl_seconds: seconds })
          inForce = seconds
          if (kind === 'named') declared = seconds
        }
        if (kind === 'omitted') {
          await call('queue_declare', { max_retries: 5 })
          if (inForce === declared) inForce = null
          declared = null
        }
        expect(fabric.node(0).queues?.get(name)?.config.message_ttl_seconds).toBe(inForce)
      }
    },
  )
  await fc.assert(check, { numRuns: sampled(40) })
})
