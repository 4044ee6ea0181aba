/** What a fork that takes the place of its original guarantees, for every kind of queue storage. */
import { expect, it, vi } from 'vitest'
import type { Job, RunContext } from '../../../src/index.ts'
import { define, fail, sender, suspended } from './flows.ts'

const eventually = (check: () => unknown) => vi.waitFor(check, { timeout: 20_000 })
const reaches = (run: Job, state: string) =>
  eventually(async () => expect((await run.status()).state).toBe(state))
const replace = (name: string, id: string, from: string, more = {}) =>
  sender.workflows.fork(name, id, { from, replace: true, ...more })

export function replacementPromises(): void {
  it('get the parent, the slot, the unused signals and the open requests', async () => {
    let price = 1
    const keys: string[] = []
    const { name, queue } = (await define(
      async (run, input) => {
        if (input === 'parent')
          return run.child('child', name, 'input', { id: 'child', fairKey: 'k' })
        const step = (step: string) =>
          run.step(step, ({ idempotencyKey }) => keys.push(idempotencyKey) && price)
        const values: unknown[] = [input, await step('number'), await step('price')]
        values.push(await run.waitFor('approved'), await run.waitFor('early'))
        await run.answer('price?', () => values[2])
        return values
      },
      { queue: { fairShare: true, maxOpenPerKey: 1 } },
    )) as { name: string; queue: string }
    const parent = await sender.workflows.start(name, 'parent', { fairKey: 'k' })
    const child = sender.workflows.get(name, 'child')
    await eventually(() => expect(keys).toHaveLength(2))
    const answer = child.request('price?', null)
    await child.signal('early', 'kept')
    await Promise.all([suspended(child), suspended(parent)])
    const { notTold, warnings } = await sender.workflows.previewFork(name, 'child', {
      from: 'price',
    })
    expect(notTold).toContain(`The parent in '${name}' does not get the result`)
    expect(warnings[0]?.message).toContain(notTold)
    const plan = await sender.workflows.previewFork(name, 'child', { from: 'price', replace: true })
    expect([plan.warnings, plan.notTold]).toEqual([[], undefined])

    price = 2
    const forks = await Promise.all(
      [1, 2, 3].map(() => replace(name, 'child', 'price', { id: 'fix' })),
    )
    expect(forks.filter(({ isNew }) => isNew).map((one) => [one.id, one.plan])).toEqual([
      ['child', plan],
    ])
    await child.signal('approved', true)
    expect([await answer, await parent.result()]).toEqual([2, ['input', 1, 2, true, 'kept']])
    expect([keys.length, new Set(keys).size]).toEqual([3, 3])
    expect((await sender.jobs.list(queue)).jobs).toHaveLength(2)
  })

  it('take no write from a slow worker of the original', async () => {
    const gates: (() => void)[] = []
    let price = 1
    const { name, queue, start } = await define(async (run) => {
      const seen = await run.step('price', () => price)
      return run.step('slow', () => new Promise((resolve) => gates.push(() => resolve(seen))))
    })
    const run = await start()
    await eventually(() => expect(gates).toHaveLength(1))
    price = 2
    await replace(name, run.id, 'price')
    await eventually(() => expect(gates).toHaveLength(2))
    for (const open of gates) {
      open()
      await sender.jobs.details(queue, run.id)
    }
    expect(await run.result()).toBe(2)
  })

  it('follow each other in every state, with the tags of the original', async () => {
    let [numbers, price] = [0, 0]
    const definition = async (run: RunContext, input: string) => {
      const values = [
        await run.step('number', () => ++numbers),
        await run.step('price', () => price),
      ]
      return (await run.waitFor('end')) === 'failed' ? fail('broken') : [input.length, ...values]
    }
    const { name, queue, stop } = await define(definition)
    const tags = { customer: name }
    let run = await sender.workflows.start(name, 'x'.repeat(5_000), { tags })
    for (const state of ['completed', 'cancelled', 'failed', 'cancelled', 'suspended']) {
      await suspended(run)
      if (state === 'cancelled') await run.cancel()
      else if (state !== 'suspended') await run.signal('end', state)
      await reaches(run, state)
      price++
      run = await replace(name, run.id, 'price')
    }
    await suspended(run)
    await stop()
    await run.signal('end', 'completed')
    price++
    await replace(name, run.id, 'price')
    await define(definition, {}, name)
    expect(await run.result()).toEqual([5_000, 1, 6])
    expect((await sender.jobs.list(queue, { tags })).jobs).toHaveLength(1)
  })

  it('lose none of the signals that arrive meanwhile', async () => {
    const values = [...Array(12).keys()]
    const { name, start } = await define(async (run) => {
      const got: unknown[] = []
      await run.waitFor('go')
      for (const n of values) got.push(await run.waitFor('n', { step: `${n}` }))
      return got
    })
    const run = await start()
    for (const n of values) {
      await suspended(run)
      await Promise.all([replace(name, run.id, 'go'), run.signal('n', n)])
    }
    await run.signal('go', null)
    expect(await run.result()).toEqual(values)
  })

  it('cancel the children of the original, and give a retried parent their result', async () => {
    const ids = new Set<string>()
    let isFixed = false
    const child = await define(async (run) => {
      ids.add(run.id)
      await run.waitFor('go')
      return (await run.step('check', () => isFixed)) || fail('broken')
    })
    const { name, start } = await define((run) => run.child('child', child.name, null))
    const parent = await start()
    await eventually(() => expect(ids.size).toBe(1))
    await suspended(parent)
    expect((await replace(name, parent.id, 'child')).plan?.cancels).toEqual(['child'])
    await eventually(() => expect(ids.size).toBe(2))
    const [first = '', second = ''] = ids
    await reaches(sender.workflows.get(child.name, first), 'cancelled')
    await sender.workflows.get(child.name, second).signal('go', null)
    await reaches(parent, 'failed')
    isFixed = true
    await replace(child.name, second, 'check')
    await parent.retry()
    expect([await parent.result(), ids.size]).toEqual([true, 2])
  })

  it('are refused during a cancellation, and with options of their own', async () => {
    const { name, start, stop } = await define((run) => run.waitFor('go'))
    const run = await start()
    await suspended(run)
    await expect(replace(name, run.id, 'go', { timeoutMs: 1 })).rejects.toThrow(
      'keeps its timeoutMs',
    )
    await stop()
    await run.cancel()
    await expect(replace(name, run.id, 'go')).rejects.toThrow('being cancelled')
  })
}
