/** What forks guarantee, for every kind of queue storage. */
import { expect, it } from 'vitest'
import type { RunContext } from '../../../src/index.ts'
import { define, fail, sender, suspended } from './flows.ts'

const ONCE = { steps: { retries: 0 } }
const codesOf = ({ warnings }: { warnings: readonly { code: string }[] }) =>
  warnings.map(({ code }) => code)

export function forkPromises(): void {
  it('copy the earlier steps, repeat the others under new keys, and leave the original', async () => {
    const keys: string[] = []
    let price = 1
    const { name, queue, start } = await define(async (run, input: string) => {
      const step = (step: string, value: unknown) =>
        run.step(step, ({ idempotencyKey }) => keys.push(idempotencyKey) && value)
      return [
        input.length,
        await step('read', price),
        await step('price', price),
        await step('pay', 0),
      ]
    })
    await (await start('x'.repeat(5_000), 'first')).result()
    const before = await sender.jobs.details(queue, 'first')
    price = 2
    const repeats = ['price', 'pay'].map((step) => ({ step, kind: 'step' }))
    const plan = { copiedSteps: 1, repeats, repeatCount: 2, warnings: [] }
    expect(await sender.workflows.previewFork(name, 'first', { from: 'price' })).toEqual(plan)
    expect((await sender.jobs.list(queue)).jobs).toHaveLength(1)

    const fork = () => sender.workflows.fork(name, 'first', { from: 'price', id: 'second' })
    const forks = await Promise.all([fork(), fork(), fork()])
    expect(forks.filter(({ isNew }) => isNew).map((one) => one.plan)).toEqual([plan])
    expect(await (await fork()).result()).toEqual([5_000, 1, 2, 0])
    expect(keys.slice(3)).toEqual([`${name}/second/price`, `${name}/second/pay`])
    expect(await sender.jobs.details(queue, 'first')).toEqual(before)
    price = 3
    const third = await sender.workflows.fork(name, 'second', { from: 'read' })
    expect(await third.result()).toEqual([5_000, 3, 3, 0])
  })

  it('are refused with the reason', async () => {
    const { name, start } = await define((run) => run.step('only', () => 1))
    await (await start(null, 'a')).result()
    await (await start('x'.repeat(300_000), 'large')).result()
    const fork = (id: string, options: object) =>
      expect(sender.workflows.fork(name, id, { from: 'only', ...options })).rejects
    await fork('a', { from: 'typo' }).toThrow(
      "no step 'typo' since it last started over; choose one of 'only'",
    )
    await fork('b', {}).toThrow('there never was such a run')
    await fork('a', { id: 'a' }).toThrow('another run has the id a')
    await fork('a', { id: 'large' }).toThrow('another run has the id large')
    await fork('a', { id: 'mpreg-user/ada/1' }).toThrow('names a user')
    await fork('large', {}).toThrow('its input was too large')
    await fork('a', { headers: { 'x-mpreg-job': '' } }).toThrow('is reserved')
    await fork('a', { headers: { count: 1 } }).toThrow('headers')
    await fork('a', { form: 'only' }).toThrow("fork has no option 'form'")
    await fork('a', { from: undefined }).toThrow("the option 'from'")
  })

  it('get the signals of their copied steps, and the others only on request', async () => {
    const { name, start } = await define(async (run) => [
      await run.waitFor('vote'),
      await run.step('count', () => 'counted'),
      await run.waitFor('vote', { step: 'second vote' }),
    ])
    const run = await start()
    for (const [signal, value] of [
      ['noise', 0],
      ['vote', 1],
      ['vote', 2],
    ] as const)
      await run.signal(signal, value)
    await run.result()
    const fork = await sender.workflows.fork(name, run.id, { from: 'count' })
    expect(fork.plan?.warnings[0]?.message).toContain("2 signals of the original ('noise', 'vote')")
    await suspended(fork)
    await fork.signal('vote', 3)
    expect(await fork.result()).toEqual([1, 'counted', 3])
    const copy = await sender.workflows.fork(name, run.id, { from: 'count', copySignals: true })
    expect([await copy.result(), copy.plan?.warnings]).toEqual([[1, 'counted', 2], []])
  })

  it('replay the requests that the original has answered, and take new ones', async () => {
    const { name } = await define(async (run) => {
      const { answer } = run as RunContext
      const double = (value: unknown) => 2 * Number(value)
      return [await answer('double', double), await answer('double', double, { step: 'again' })]
    })
    const run = await sender.workflows.start(name, null)
    for (const value of [1, 2]) await run.request('double', value, { id: `${value}` })
    await run.result()
    const fork = await sender.workflows.fork(name, run.id, { from: 'again', copySignals: true })
    expect([fork.plan?.repeats, await fork.request('double', 3, { id: '1' })]).toEqual([[], 6])
    expect(await fork.result()).toEqual([
      { input: 1, result: 2 },
      { input: 3, result: 6 },
    ])
  })

  it('repeat the steps inside the chosen one, and a parallel failure', async () => {
    const ran: string[] = []
    let isFixed = false
    const { name, start } = await define(async (run) => {
      const step = (step: string) => run.step(step, () => ran.push(step) && step)
      const broken = run.step('broken', () => isFixed || fail('down'))
      const outer = run.step('outer', async () => {
        await broken.catch(() => {})
        return [await step('one'), await step('two')]
      })
      return [await outer, await broken]
    }, ONCE)
    const run = await start()
    await expect(run.result()).rejects.toThrow('down')
    isFixed = true
    const fork = await sender.workflows.fork(name, run.id, { from: 'outer' })
    expect(await fork.result()).toEqual([['one', 'two'], true])
    expect(ran).toEqual(['one', 'two', 'one', 'two'])
  })

  it("never cancel the original's open child", async () => {
    const child = await define((run) => run.waitFor('go'))
    const { name, queue, start } = await define((run, id: string | null) =>
      Promise.all([
        run.child('child', child.name, null, { id: id ?? undefined }),
        run.sleep('pause', 150).then(() => run.waitFor('approval')),
      ]),
    )
    const childOf = async (id: string) => {
      const steps = async () => (await sender.jobs.details(queue, id))?.steps ?? []
      await expect.poll(steps, { timeout: 20_000 }).toHaveLength(3)
      const job = (await steps()).find((step) => step.name === 'child')?.job
      const handle = sender.workflows.get(child.name, job?.job_id as string)
      await expect
        .poll(() => handle.status(), { timeout: 20_000 })
        .toMatchObject({ state: 'suspended' })
      return handle
    }
    const run = await start()
    const own = await childOf(run.id)
    const fork = await sender.workflows.fork(name, run.id, { from: 'approval' })
    expect(fork.plan).toMatchObject({
      repeats: [{ step: 'child', kind: 'child' }],
      warnings: [{ code: 'original_open' }],
    })
    const other = await childOf(fork.id)
    await fork.cancel()
    await expect(other.result()).rejects.toThrow('cancelled')
    await Promise.all([own.signal('go', 1), run.signal('approval', 2)])
    expect(await run.result()).toEqual([1, 2])

    await childOf((await start('shared', 'chooser')).id)
    await expect(sender.workflows.fork(name, 'chooser', { from: 'approval' })).rejects.toThrow(
      'could adopt and cancel that job',
    )
  })

  it('of a cancelled run are not cancelled, and warn of its cleanup', async () => {
    const { name, start } = await define(async (run) => {
      await run.step('book', () => 'booked')
      try {
        return await run.waitFor('paid')
      } finally {
        if (run.isCancelled) await run.shield((run: RunContext) => run.step('undo', () => {}))
      }
    })
    const run = await start()
    await suspended(run)
    await run.cancel()
    await expect(run.result()).rejects.toThrow('cancelled')
    const preview = (from: string) => sender.workflows.previewFork(name, run.id, { from })
    await expect(preview('undo')).rejects.toThrow('belongs to its cleanup')
    expect([codesOf(await preview('book')), codesOf(await preview('paid'))]).toEqual([
      [],
      ['cleaned_up'],
    ])
    const fork = await sender.workflows.fork(name, run.id, { from: 'paid' })
    await fork.signal('paid', 'yes')
    expect(await fork.result()).toBe('yes')
  })

  it('keep the user, the generation and the side of a change, and have only their own output', async () => {
    const { name } = await define(async (run, round: number) => {
      if (round === 0) return run.continueAsNew(1)
      const side = run.patched('change')
      for (const step of ['a', 'b']) await run.step(step, ({ output }) => output.write(step))
      return [run.user?.id, round, side]
    })
    await (await sender.workflows.start(name, 0, { id: 'one', user: 'ada' })).result()
    const fork = await sender.workflows.fork(name, 'one', { from: 'b', id: 'two', user: 'ada' })
    expect([fork.id, await fork.result()]).toEqual(['mpreg-user/ada/two', ['ada', 1, true]])
    const chunks: unknown[] = []
    for await (const event of fork.output()) if (event.type === 'chunk') chunks.push(event.value)
    expect(chunks).toEqual(['b'])
  })

  it('have the priority and the time of a completed run, and the headers that they are given', async () => {
    const { name, queue, stop } = await define(async (run, round: number | null) =>
      round === 0 ? run.continueAsNew(1) : run.step('a', () => 1),
    )
    const headers = { schedule: 'nightly', due_at: '2025-03-01T00:00:00.000Z' }
    for (const input of [0, null]) {
      const options = { id: `run-${input}`, priority: 7, headers: { ...headers, secret: 's' } }
      await (await sender.workflows.start(name, input, options)).result()
    }
    await (await sender.workflows.fork(name, 'run-0', { from: 'a', id: 'fork' })).result()
    await stop()
    for (const id of ['run-0', 'run-null', 'fork']) {
      const fork = await sender.workflows.fork(name, id, { from: 'a', headers: { ticket: id } })
      await expect.poll(() => fork.status()).toMatchObject({ state: 'waiting' })
    }
    const kwargs = { queue_name: queue, subscriber_id: 'test', max_messages: 3 }
    const messages = (await sender.callWith({ kwargs }, 'queue_receive')) as { options: object }[]
    expect(messages.map(({ options }) => options)).toMatchObject(
      ['run-0', 'run-null', 'fork'].map((ticket) => ({
        priority: 7,
        headers: { ...headers, ticket },
      })),
    )
  })

  it('are told from other runs after both have started over', async () => {
    let isFixed = false
    const { name } = await define(async (run, round: number) =>
      (await run.step('a', () => isFixed)) && round === 0 ? run.continueAsNew(1) : round,
    )
    const complete = async (id: string) => (await sender.workflows.start(name, 0, { id })).result()
    await complete('original')
    isFixed = true
    await complete('other')
    const fork = (id: string) => sender.workflows.fork(name, 'original', { from: 'a', id })
    expect(await (await fork('fork')).result()).toBe(1)
    expect((await fork('fork')).isNew).toBe(false)
    await expect(fork('other')).rejects.toThrow('another run has the id other')
  })

  it('end at a deadline of their own', async () => {
    const { name, start } = await define((run) => run.waitFor('never'))
    const run = await start()
    await suspended(run)
    const fork = (timeoutMs: number) =>
      sender.workflows.fork(name, run.id, { from: 'never', timeoutMs })
    await expect((await fork(100)).result()).rejects.toMatchObject({ details: { timedOut: true } })
    await expect(fork(0)).rejects.toThrow('timeoutMs')
    await expect(fork(1e13)).rejects.toThrow('at most')
    expect(await run.status()).toMatchObject({ state: 'suspended' })
  })

  it('wait for a slot of their key, and replace no run', async () => {
    const { name } = await define(
      async (run) => [await run.step('a', () => 1), await run.waitFor('go')],
      { queue: { maxOpenPerKey: 1 } },
    )
    const keys = { fairKey: 'acme', replaceKey: 'page' }
    const done = await sender.workflows.start(name, null, keys)
    await done.signal('go', 'done')
    await done.result()
    const open = await sender.workflows.start(name, null, keys)
    const options = { from: 'go', copySignals: true }
    // The run may also be suspended before its first step, while it waits for its slot.
    await expect.poll(() => sender.workflows.previewFork(name, open.id, options)).toBeDefined()
    const forks = [
      await sender.workflows.fork(name, done.id, options),
      await sender.workflows.fork(name, open.id, options),
    ] as const
    for (const fork of forks) await suspended(fork)
    await Promise.all([open.signal('go', 'open'), forks[1].signal('go', 'fork')])
    const results = await Promise.all([open, ...forks].map((run) => run.result()))
    expect(results).toEqual([
      [1, 'open'],
      [1, 'done'],
      [1, 'fork'],
    ])
  })
}
