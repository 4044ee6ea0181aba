import { expect, it, onTestFinished } from 'vitest'
import { createNode } from '../../../src/index.ts'

it('a local function gets proxies and objects with methods themselves', async () => {
  const node = await createNode({ port: 0, monitoringEnabled: false, logLevel: 'CRITICAL' })
  const got: unknown[] = []
  node.register('take', ({ one }: { one: unknown }) => void got.push(one))
  await node.start()
  onTestFinished(() => node.stop())
  const given = [new Proxy({}, { get: () => 1 }), { add() {} }, { count: 1 }]
  for (const one of given) await node.call('take', { one })
  expect(got.map((one, at) => one === given[at])).toEqual([true, true, false])
})
