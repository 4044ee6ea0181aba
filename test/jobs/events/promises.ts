/** What events promise on every storage, with the sender and the worker on different nodes. */
import { expect, it } from 'vitest'
import type { EventOptions, RunContext, TriggerOptions } from '../../../src/index.ts'
import { sender, suspended, uniqueName, worker } from '../workflows/flows.ts'

const HOUR = 3_600_000

async function define(
  options: TriggerOptions,
  work = (_run: RunContext, input: unknown): unknown => input,
  name = uniqueName('triggered'),
) {
  const handle = worker.workflow(name, work, { onError() {}, ...options })
  await handle.ready
  return { name, stop: () => handle.stop() }
}

const send = async (name: string, data: unknown, options?: EventOptions) =>
  (await sender.events.send(name, data, options)).effects()

/** The run of a debounce or a batch does not exist at first. */
async function resultOf([first]: Awaited<ReturnType<typeof send>>) {
  const run = sender.workflows.get(`${first?.workflow}`, `${first?.runId}`)
  await expect.poll(async () => (await run.status()).state, { timeout: 30_000 }).not.toBe('unknown')
  return run.result()
}

export function eventPromises(): void {
  startPromises()
  keyPromises()
  collectingPromises()
  it('reaches a run that a fork has replaced, whether it was open or had ended', async () => {
    const [event, paid] = [uniqueName('ordered'), uniqueName('paid')]
    const options = { on: { event, key: 'id' }, receives: paid }
    const { name } = await define(options, (run) => run.waitFor(paid, { step: 'pay' }))
    const [started] = await send(event, { id: 'triggered' })
    await sender.workflows.start(name, null, { id: 'named' })
    for (const [id, runId] of Object.entries({ triggered: `${started?.runId}`, named: 'named' })) {
      await suspended(sender.workflows.get(name, runId))
      for (const n of [1, 2]) {
        const fork = await sender.workflows.fork(name, runId, { from: 'pay', replace: true })
        expect(await send(paid, { id, n })).toMatchObject([{ effect: 'signalled', runId }])
        expect(await fork.result()).toEqual({ id, n })
      }
    }
  })
}

function startPromises(): void {
  it('starts each of its workflows once, however often it is sent', async () => {
    const event = uniqueName('user.created')
    const work = (run: RunContext, input: unknown) => [input, run.event, run.tags]
    await Promise.all([define({ on: event }, work), define({ on: [event] }, work)])
    const options = { id: 'é 1', tags: { customer: event } }
    const all = await Promise.all([1, 2, 3].map(() => sender.events.send(event, 'Ada', options)))
    expect(all.filter(({ isNew }) => isNew)).toHaveLength(1)
    await define({ on: event })
    const effects = await send(event, 'Bob', options)
    expect(effects).toHaveLength(2)
    for (const one of effects)
      expect(await resultOf([one])).toEqual(['Ada', { name: event, id: 'é 1' }, options.tags])
    expect((await sender.workflows.list({ tags: options.tags })).runs).toHaveLength(2)
  })

  it('says why it has started nothing', async () => {
    const [event, other] = [uniqueName('paid'), uniqueName('refunded')]
    await define({ on: { event, key: 'user.id', where: { plan: 'pro' } }, cancelOn: other })
    const reasonOf = async (name: string, data: object) => (await send(name, data))[0]?.reason
    expect(await reasonOf(event, { plan: 'free' })).toBe(`the field 'plan' is not "pro"`)
    expect(await reasonOf(event, { plan: 'pro' })).toContain("key field 'user.id'")
    expect(await reasonOf(other, { user: { id: 0 } })).toBe('no run of its key is open')
    expect(await send('misspelt', null)).toEqual([])
  })

  it('keeps a trigger until the last worker that has it is replaced', async () => {
    const event = uniqueName('signed.up')
    const old = await define({ on: event })
    const next = await define({}, undefined, old.name)
    expect(await send(event, 1)).toHaveLength(1)
    await old.stop()
    expect(await send(event, 2)).toEqual([])
    await next.stop()
    await (await define({ on: event }, undefined, old.name)).stop()
    expect(await send(event, 3)).toHaveLength(1)
  })

  it('is sent by a run as a step, with the tags of that run', async () => {
    const [first, second] = [uniqueName('first'), uniqueName('second')]
    await define({ on: { event: first, key: 'id' } }, (run) => run.sendEvent('tell', second, 7))
    await define({ on: second }, (run, input) => [input, run.tags])
    const id = (await resultOf(await send(first, { id: 1 }, { tags: { a: 'b' } }))) as string
    expect(await resultOf(await send(second, 8, { id }))).toEqual([7, { a: 'b' }])
  })
}

function keyPromises(): void {
  it('reaches the open runs of its key in order, before they wait for it', async () => {
    const [opened, changed] = [uniqueName('opened'), uniqueName('changed')]
    await define({ on: { event: opened, key: 'id' }, receives: changed }, async (run) => [
      await run.waitFor(changed, { step: 'a' }),
      await run.waitFor(changed, { step: 'b' }),
    ])
    const changes = [{ id: 2 }, { id: 1, n: 1 }, { id: 1, n: 2 }]
    const sent = await sender.events.sendMany([
      ...[1, 1].map((id) => ({ name: opened, data: { id } })),
      ...changes.map((data) => ({ name: changed, data })),
    ])
    const results = sent.slice(0, 2).map(async (one) => resultOf(await one.effects()))
    expect(await Promise.all(results)).toEqual([changes.slice(1), changes.slice(1)])
  })

  it('cancels the runs of its key, also one that was started with the key as its id', async () => {
    const [opened, paid] = [uniqueName('opened'), uniqueName('paid')]
    const options = { on: { event: opened, key: 'id' }, cancelOn: paid }
    const { name } = await define(options, (run) => run.sleep('wait', HOUR))
    await sender.workflows.start(name, null, { id: 'a' })
    const [own] = await Promise.all([send(opened, { id: 'a' }), send(opened, { id: 'b' })])
    expect((await send(paid, { id: 'a' })).map(({ runId }) => runId)).toEqual(['a', own[0]?.runId])
    await expect(resultOf(own)).rejects.toThrow(paid)
  })

  it('signals the run of its key, or else starts it', async () => {
    const event = uniqueName('message')
    await define({ on: { event, key: 'id', fairKey: 'id' }, receives: event }, async (run) => {
      await run.waitFor(event)
      return run.waitFor(event, { step: 'next' })
    })
    for (const n of [1, 2]) {
      expect(await send(event, { id: 'c' })).toMatchObject([{ effect: 'started', runId: 'c' }])
      expect(await resultOf(await send(event, { id: 'c', n }))).toEqual({ id: 'c', n })
    }
  })
}

function collectingPromises(): void {
  it('forms batches that keep the signals of their key, unless they are cancelled', async () => {
    const [event, noted, left] = [uniqueName('added'), uniqueName('noted'), uniqueName('left')]
    const on = { event, key: 'id', batch: { max: 2, maxMs: HOUR } }
    await define({ on, receives: noted, cancelOn: left }, async (run, input) => [
      input,
      await run.waitFor(noted),
    ])
    const data = (n: number) => ({ id: 'a', n })
    for (const [n, name] of [event, left, event, noted].entries()) await send(name, data(n))
    await send(event, data(4), { tags: { customer: 'other' } })
    expect(await resultOf(await send(event, data(5)))).toEqual([[data(2), data(5)], data(3)])
  })

  it('ends a batch at its longest wait, and a debounce when it is quiet', async () => {
    const event = uniqueName('edited')
    await define({ on: { event, batch: { max: 9, maxMs: 50 } } }, undefined, `a-${event}`)
    await define({ on: { event, debounce: { quietMs: 50, maxMs: HOUR } } }, undefined, `b-${event}`)
    const [first] = await sender.events.sendMany([1, 2, 3].map((data) => ({ name: event, data })))
    const effects = (await first?.effects()) ?? []
    expect(await Promise.all(effects.map((one) => resultOf([one])))).toEqual([[1, 2, 3], 3])
  })
}
