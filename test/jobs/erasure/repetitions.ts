/** A caller has given up on a slow erasure, has repeated it with success, and sends new work. */
import { randomUUID } from 'node:crypto'
import { expect, it, onTestFinished, vi } from 'vitest'
import { ORDERS } from '../../../src/jobs/server/erasure/erasure-order.ts'
import { ErasureSteps, type StepName } from '../../../src/jobs/server/erasure/erasure-steps.ts'
import type { QueueApi } from '../../../src/jobs/server/serving/queue-api.ts'
import { queueSystem } from '../../../src/jobs/server/system.ts'
import { NOTHING, type Site, stateOf, WAIT } from './promises.ts'

const NEW_WORK = { ...NOTHING, jobs: 1, messages: 1, schedules: 1 }

/** Holds the next call of a step in a queue. Resolves with the means to continue it or fail it. */
function hold(step: StepName, queue: string): Promise<PromiseWithResolvers<void>> {
  const { run } = ErasureSteps.prototype
  const spy = vi.spyOn(ErasureSteps.prototype, 'run')
  onTestFinished(() => spy.mockRestore())
  return new Promise((resolve) =>
    spy.mockImplementation(async function (this: ErasureSteps, ...given) {
      if (given[0].name === queue && given[1] === step) {
        spy.mockRestore()
        const gate = Promise.withResolvers<void>()
        resolve(gate)
        await gate.promise
      }
      return run.apply(this, given)
    }),
  )
}

export function repetitionPromises(site: () => Site): void {
  async function overtakeAt(step: StepName, eraser = site().eraser) {
    const { node } = site()
    const name = `n${randomUUID().slice(0, 8)}`
    const tags = { customer: name }
    await node.declareQueue(name)
    const old = await node.submit(name, 'old', { tags })
    const holding = hold(step, name)
    const slow = eraser.erase({ tags })
    const gate = await holding
    await eraser.erase({ tags })
    expect(await stateOf(old)).toBe('unknown')

    await node.submit(name, 'job', { tags })
    await node.send(name, 'message', { tags })
    await node.anywhere.queues.schedule(name, 'yearly', { cron: '0 0 1 1 *', payload: 0, tags })
    return { gate, name, node, slow, tags }
  }

  it.each(['find', 'inspect', 'delete'] as const)(
    'spares the work that follows its repetition, if it was slow in %s',
    async (step) => {
      const { gate, node, slow, tags } = await overtakeAt(step)
      gate.resolve()
      await slow
      expect(await node.erase({ tags })).toEqual(NEW_WORK)
    },
  )

  it('spares the work that follows its repetition, if it fails later and is continued', async () => {
    const { gate, name, node, slow, tags } = await overtakeAt('find', site().node)
    gate.reject(new Error('the process is stopping'))
    await expect(slow).rejects.toThrow('not completely erased')
    const { erasures } = node.system(queueSystem) as QueueApi
    const keys = erasures.host.keys()
    const orders = async () =>
      (await keys.list(ORDERS, '', 0)).filter(({ value }) => value.includes(name))
    // This stands for the time after which an order counts as abandoned.
    for (const { key, value } of await orders())
      await keys.put(ORDERS, key, JSON.stringify({ ...JSON.parse(value), savedMs: 0 }), null)
    await erasures.sweep({ resumes: true })
    await expect.poll(orders, WAIT).toEqual([])
    expect(await node.erase({ tags })).toEqual(NEW_WORK)
  })
}
