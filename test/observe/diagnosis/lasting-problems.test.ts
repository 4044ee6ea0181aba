/** Problems of simulated nodes that must be severe enough, come soon enough, and stay. */
import { describe, expect, it } from 'vitest'
import { application } from './sim-application.ts'

describe('a function of which every call fails', () => {
  const keys = (key: string) => {
    const peerAuthToken = key.repeat(8)
    return { peerAuthToken, peerAuthTokens: { nodes: peerAuthToken } }
  }

  it.each([
    ['is all the traffic', 0],
    ['is too small a part of the traffic for an alert', 100],
  ])('is critical under a refused peer, if it %s', async (_, others) => {
    const settings = keys('first')
    const { fabric, load, node, problemsAfter } = await application(2, settings)
    node.register('ping', () => 1)
    fabric.register(1, 'price', () => 1)
    await fabric.advance(3_000)
    load(1_000, () => node.call('price'))
    if (others > 0) load(1_000 / others, () => node.call('ping'))
    await fabric.advance(8_000)
    await fabric.stop(1)
    Object.assign(settings, keys('second'))
    await fabric.start(1)
    const [first] = await problemsAfter(40)
    expect(first?.severity).toBe('critical')
    expect(first?.code).not.toBe('alert_active')
  })

  it('is no outage while the other callers are served', async () => {
    const { load, node, problemsAfter } = await application()
    node.register('ping', () => 1)
    node.register('price', () => 1, { version: '1.2.0' })
    load(20, () => node.call('ping'))
    load(500, () => node.call('price'))
    load(1_000, () => node.callWith({ versionConstraint: '>=2' }, 'price'))
    expect(await problemsAfter(45)).toMatchObject([
      { code: 'version_unsatisfied', severity: 'warning' },
    ])
  })
})

it('lists a problem after three failed runs', async () => {
  const { load, node, pause, problemsAfter } = await application(1)
  let isBroken = false
  const charge = () =>
    node.measure('pay.test', async () => {
      await pause(20)
      if (isBroken) throw new Error('declined')
    })
  node.workflow('order', (run) => run.step('pay', charge), { steps: { retries: 0 }, onError() {} })
  load(200_000, () => node.workflows.start('order', null))
  expect(await problemsAfter(650)).toEqual([])
  isBroken = true
  expect(await problemsAfter(400)).toEqual([])
  const critical = (await problemsAfter(175)).filter(({ subject }) => subject === 'pay.test')
  expect(critical.map(({ severity }) => severity)).toEqual(['critical'])
})

it('keeps the chain of hanging consumers when their problem becomes critical', async () => {
  const { fabric, load, node, pause, problemsAfter } = await application()
  let ms = 200
  await fabric.settle(node.declareQueue('thumbnails'))
  node.consume('thumbnails', () => pause(ms), { concurrency: 6 })
  load(500, () => node.send('thumbnails', 1))
  await problemsAfter(70)
  ms = 3_600_000
  const seen: string[] = []
  for (let look = 0; look < 100; look++) {
    const [problem] = await problemsAfter(5)
    if (problem) seen.push(`${problem.severity} ${problem.waits ? 'with' : 'without'} a chain`)
  }
  expect(seen.at(-1)).toBe('critical with a chain')
  const first = seen.findIndex((one) => one.endsWith('with a chain'))
  expect(seen.slice(first).filter((one) => one.includes('without'))).toEqual([])
})

it('keeps listing the problems that a node has judged while a deploy replaces it', async () => {
  const { fabric, load, node, problemsAfter } = await application(3)
  const names = [...'abcdefgh']
  let calls = 0
  let isBroken = false
  for (const name of names)
    node.register(name, () => {
      if (isBroken && Math.floor(calls++ / names.length) % 5 === 0) throw new Error(`no ${name}`)
    })
  load(250, () => Promise.allSettled(names.map((name) => node.call(name))))
  await problemsAfter(80)
  isBroken = true
  await problemsAfter(60)
  const counts = new Set<number>()
  async function watch(seconds: number) {
    for (let second = 0; second < seconds; second++)
      counts.add((await problemsAfter(1)).filter(({ code }) => code === 'work_failing').length)
  }
  for (const index of [1, 2]) {
    await fabric.stop(index)
    await watch(13)
    await fabric.start(index)
    await watch(13)
  }
  expect([...counts]).toEqual([names.length])

  await fabric.stop(1)
  isBroken = false
  expect(await problemsAfter(60)).toEqual([])
})
