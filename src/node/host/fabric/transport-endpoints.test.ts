import { expect, it } from 'vitest'
import { dialUrlOf } from '../../../cluster/fabric/index.ts'
import { transportEndpoints } from './transport-endpoints.ts'

const ID = 'ws://10.0.0.5:7400'

it.each([
  [[], ID],
  [['ws://public.test:7400'], 'ws://public.test:7400'],
  [['ws://b.test:2', 'ws://a.test:1'], 'ws://b.test:2'],
  [['ws://b.test:2', ID], 'ws://b.test:2'],
  [['tcp://a.test:1'], 'tcp://a.test:1'],
  [['ws://a.test:1', 'wss://c.test:3', 'wss://b.test:2'], 'wss://c.test:3'],
])('with advertised_urls %j, lets peers dial %s, and still lists every address', (urls, dialed) => {
  const endpoints = transportEndpoints(ID, urls)
  expect(dialUrlOf(ID, endpoints)).toBe(dialed)
  expect(endpoints.map(({ endpoint }) => endpoint).sort()).toEqual(
    [...new Set([ID, ...urls])].sort(),
  )
})
