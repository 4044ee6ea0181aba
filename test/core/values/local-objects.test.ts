import { expect, it, onTestFinished } from 'vitest'
import { createNode } from '../../../src/index.ts'

it('a local function gets proxies and objects with methods themselves', async () => {
  const node = await createNode({ port: 0, monitoringEnabled: false, logLevel: 'CRITICAL' })
  const got: unknown[] = []
  node.register('take', ({ one }: { one: unknown }) => void got.push(one))
  await node.start()
  onTestFinished(() => node.stop())
  const given = [
    new Proxy({}, { get: () => 1 }),
    { add() {} },
    Object.create({ add() {} }),
    Object.assign(Object.create(null), { add() {} }),
    { *[Symbol.iterator]() {} },
    Object.defineProperty({}, 'add', { value() {} }),
    Object.defineProperty({}, 'hidden', { value: 1 }),
    /(?<id>\d)/.exec('7'),
    { count: 1 },
  ]
  for (const one of given) await node.call('take', { one })
  expect(given.filter((one, at) => one !== got[at])).toEqual([{ count: 1 }])

  const order = { count: 1 }
  node.register('keep', (given: unknown, onProgress: () => void) => {
    onProgress()
    return given === order
  })
  expect(await node.callWith({ kwargs: { given: order, onProgress() {} } }, 'keep')).toBe(false)

  node.register('find', (list: unknown[], item: unknown) => list.indexOf(item))
  expect(await node.call('find', [{}, order], order)).toBe(1)
  expect(await node.callWith({ kwargs: { item: order } }, 'find', [{}, order])).toBe(1)
})
