/** What failed runs promise on every storage. Each scenario uses both nodes of a world. */
import { expect, vi } from 'vitest'
import type { Node, RunContext, TriggerOptions } from '../../../src/index.ts'
import type { Queue } from '../../../src/jobs/server/front/queue.ts'
import { pause, type World } from '../workflows/generated/worlds.ts'

let workflows = 0

/** One workflow, whose steps fail until `isDown` is reset. */
export class Outage {
  readonly name = `w${++workflows}`
  readonly done: unknown[] = []
  readonly stepKeys: string[] = []
  readonly #world: World
  isDown = true

  constructor(world: World) {
    this.#world = world
  }

  node(index = 1): Node {
    return this.#world.node(index) as Node
  }

  queue(): Queue {
    return this.node(0).queues?.get(`workflow.${this.name}`) as unknown as Queue
  }

  async define(triggers: TriggerOptions, work: (run: RunContext) => unknown, index = 0) {
    const worker = this.node(index).workflow(this.name, work, { onError() {}, ...triggers })
    await worker.ready
    return worker
  }

  /** A conversation does a step for each event `say`, until the text is `bye`. */
  defineChat(index = 0) {
    const say = this.event('say')
    const triggers = {
      on: { event: say, key: 'key' },
      receives: [say, this.event('note')],
      cancelOn: this.event('stop'),
    }
    const work = async (run: RunContext) => {
      for (let n = 0, text = ''; text !== 'bye'; n++) {
        text = ((await run.waitFor(say, { step: `wait-${n}` })) as { text: string }).text
        await this.step(run, `${run.id} ${text}`)
      }
    }
    return this.define(triggers, work, index)
  }

  step(run: RunContext, name: string): Promise<unknown> {
    return run.step(
      name,
      ({ idempotencyKey }) => {
        this.stepKeys.push(idempotencyKey)
        if (this.isDown) throw new Error('the service "mail" is down')
        this.done.push(name)
      },
      { retries: 0 },
    )
  }

  event(name: string): string {
    return `${this.name}.${name}`
  }

  async send(name: string, text = '', index = 1) {
    const options = { tags: { customer: this.name } }
    const { events } = this.node(index)
    return (await events.send(this.event(name), { key: 'c', text }, options)).effects()
  }

  say(text: string) {
    const options = { id: 'c', signal: this.event('say'), value: { text } }
    return this.node().workflows.startOrSignal(this.name, null, options)
  }

  run(id: string) {
    return this.node().workflows.get(this.name, id)
  }

  async runs() {
    return (await this.node().workflows.list({ workflow: this.name })).runs
  }

  async until(holds: () => unknown): Promise<void> {
    while (!(await holds())) await pause(this.#world.env, 50)
  }

  /** Waits until this many runs have the state, and returns the id of the newest. */
  async untilIn(state: string, count = 1): Promise<string> {
    const found = async () => (await this.runs()).filter((run) => run.state === state)
    await this.until(async () => (await found()).length === count)
    return `${(await found())[0]?.id}`
  }

  /** Lets a conversation fail and begin again, and returns the id of the kept run. */
  async replace(text: string): Promise<string> {
    await this.defineChat()
    await this.send('say', 'first')
    await this.untilIn('failed')
    this.isDown = false
    await this.send('say', text)
    await this.until(() => this.done.length === 1)
    return this.untilIn('failed')
  }
}

export const SCENARIOS: Readonly<Record<string, (outage: Outage) => Promise<void>>> = {
  async 'a retry gets the events that came while the run had failed'(o) {
    const paid = o.event('paid')
    await o.define({ on: { event: o.event('placed'), key: 'key' }, receives: paid }, (run) =>
      o.step(run, 'invoice').then(() => run.waitFor(paid)),
    )
    await o.send('placed')
    const runId = await o.untilIn('failed')
    expect(await o.send('paid', 'cash')).toMatchObject([{ effect: 'signalled', runId }])
    o.isDown = false
    await o.run(runId).retry()
    expect(await o.run(runId).result()).toMatchObject({ text: 'cash' })
  },

  async 'a retry only cleans up if an event has cancelled the failed run'(o) {
    await cancelWhileFailed(o, (id) => o.run(id).retry())
  },

  async 'it also does so if the node has only reopened the run, as before a crash'(o) {
    await cancelWhileFailed(o, (id) => {
      vi.spyOn(o.queue().erasure, 'current').mockResolvedValueOnce(undefined)
      return o.node(0).workflows.get(o.name, id).retry()
    })
  },

  async 'a replaced run is retried with its first id and keys, and gets no later message'(o) {
    const kept = await o.replace('second')
    expect((await o.run(kept).status()).error).toContain('"mail" is down')
    await o.run(kept).retry()
    await o.until(() => o.done.length === 2)
    expect(await o.send('say', 'third')).toMatchObject([{ runId: 'c' }])
    await o.until(() => o.done.length === 3)
    expect(o.done).toEqual(['c second', 'c first', 'c third'])
    expect(o.stepKeys[2]).toBe(o.stepKeys[0])
    expect(await o.send('stop')).toHaveLength(2)
    await o.untilIn('cancelled', 2)
  },

  async 'each signal of startOrSignal belongs to one run'(o) {
    await (await o.defineChat()).stop()
    const { encryption } = o.queue()
    await o
      .node(0)
      .declareQueue(`workflow.${o.name}`, { requireEncryption: encryption.cipher.isInUse })
    for (const text of ['taken', 'unused']) await o.say(text)
    await o.run('c').signal(o.event('say'), { text: 'bye' })
    await o.defineChat()
    await o.untilIn('failed')
    o.isDown = false
    await o.say('new')
    await o.until(() => o.done.length === 2)
    await o.run(await o.untilIn('failed')).retry()
    await o.untilIn('completed')
    expect(o.done).toEqual(['c unused', 'c new', 'c taken', 'c bye'])
  },

  async 'a kept run gets the result of its child, which is erased with it'(o) {
    const [say, child] = [o.event('say'), `${o.name}-child`]
    await o.node(0).workflow(child, (run) => run.waitFor('go')).ready
    await o.define({ on: { event: say, key: 'key' }, receives: say }, async (run) => {
      if (((await run.waitFor(say)) as { text: string }).text === 'second') return null
      const result = run.child('child', child, null, { id: 'child', detached: true })
      return (await Promise.all([result, o.step(run, 'work')]))[0]
    })
    await o.send('say', 'first')
    await o.untilIn('failed')
    o.isDown = false
    await o.send('say', 'second')
    const kept = o.run(await o.untilIn('failed'))
    await o.node().workflows.get(child, 'child').signal('go', 7)
    await kept.retry()
    expect(await kept.result()).toBe(7)
    expect(await o.node().erase({ workflow: o.name, id: 'c' })).toMatchObject({ runs: 3 })
  },

  async 'an erasure by tags reaches both runs, and the next event starts a new one'(o) {
    await o.replace('second')
    expect(await o.node().erase({ tags: { customer: o.name } })).toMatchObject({ runs: 2 })
    const late = o.node().workflows.start(o.name, null, { id: 'c' })
    await expect(late).rejects.toMatchObject({ errorCode: 'id_taken' })
    await o.send('say', 'again')
    await expect(o.say('erased')).rejects.toMatchObject({ errorCode: 'id_taken' })
    await o.send('say', 'bye')
    await o.untilIn('completed')
    expect(o.done).toEqual(['c second', 'c again', 'c bye'])
  },
}

async function cancelWhileFailed(o: Outage, again: (id: string) => Promise<unknown>) {
  const triggers = { on: { event: o.event('placed'), key: 'key' }, cancelOn: o.event('paid') }
  await o.define(triggers, (run) =>
    o.step(run, 'close as unpaid').catch(async (error: Error) => {
      if (error.name !== 'StepFailedError') await o.step(run, 'clean up')
      throw error
    }),
  )
  await o.send('placed')
  const runId = await o.untilIn('failed')
  expect(await o.send('paid')).toMatchObject([{ effect: 'cancelled', runId }])
  o.isDown = false
  await again(runId)
  await o.untilIn('cancelled')
  expect(o.done).toEqual(['clean up'])
}
