/** Sends events through both nodes while their queues of one name are merged. */
import { expect, onTestFinished } from 'vitest'
import type { Node, RunContext, SentEvent } from '../../../src/index.ts'
import { pause, simulated } from '../workflows/generated/worlds.ts'
import { storedRuns } from './judge.ts'
import { DAY } from './model.ts'

const WORKFLOWS = {
  plain: { on: 'a' },
  batch: { on: { event: 'a', key: 'key', batch: { max: 3, maxMs: 2_000 } } },
  chat: { on: { event: 'a', key: 'key' }, receives: 'a' },
  listener: { on: { event: 'begin', key: 'key' }, receives: 'a' },
}
/** Both nodes know of a merge this long after its beginning. */
const ANNOUNCEMENT_MS = 2
const QUEUES = ['mpreg.events', ...Object.keys(WORKFLOWS).map((name) => `workflow.${name}`)]

export async function checkMerge(seed: number): Promise<void> {
  const world = await simulated(seed, true)
  onTestFinished(() => world.close())
  const { env } = world
  const nodes = [0, 1].map((index) => world.node(index) as Node)
  const copiesOf = (name: string) => nodes.flatMap((node) => node.queues?.get(name) ?? [])
  const sent: SentEvent[] = []
  const stepsEnd = Promise.withResolvers<void>()

  /** A running step makes the merge of its queue last. */
  async function work(run: RunContext) {
    await run.step('work', () => stepsEnd.promise)
    await run.sleep('wait', DAY)
  }

  async function send(node: Node, key: number) {
    const n = sent.length
    sent.push(await node.events.send('a', { key, n }, { id: `${n}` }))
  }

  async function play() {
    // The older queue stays, so the events and the runs then move in opposite directions.
    if (seed % 2 === 0) for (const name of QUEUES.slice(1)) await nodes[1]?.declareQueue(name)
    await pause(env, 100)
    for (const [key, node] of nodes.entries()) {
      for (const [name, options] of Object.entries(WORKFLOWS))
        await node.workflow(name, work, { ...options, onError() {} }).ready
      await node.events.send('begin', { key, n: -1 })
      await send(node, key)
      await pause(env, 100)
    }
    void world.meet()
    // Until the nodes know of each other's queues, an event reaches only the runs on its side.
    while (!QUEUES.flatMap(copiesOf).some(({ moves }) => moves?.isLeaving)) await pause(env, 1)
    await pause(env, ANNOUNCEMENT_MS)
    env.timers.after(3_000, stepsEnd.resolve)
    expect(QUEUES.map((name) => copiesOf(name).length)).toEqual(QUEUES.map(() => 2))
    for (let pauseMs = 1; QUEUES.some((name) => copiesOf(name).length > 1); pauseMs *= 1.3) {
      for (const key of nodes.keys()) await send(env.random.pick(nodes) as Node, key)
      await pause(env, Math.min(500, pauseMs))
    }
    for (const one of sent) await one.effects({ timeoutMs: 120_000 })
    await pause(env, 30_000)
    for (const [name, options] of Object.entries(WORKFLOWS)) {
      const runs = await storedRuns(nodes[0] as Node, name)
      for (const { signals } of runs)
        expect(signals, name).toEqual(signals.toSorted((a, b) => a - b))
      const taken = runs.flatMap(({ input, signals }) => ('receives' in options ? signals : input))
      expect(taken.sort((a, b) => a - b).join(), name).toEqual([...sent.keys()].join())
    }
  }
  await world.settle(play())
}
