import { expect, it } from 'vitest'
import { listenTarget } from './listeners.ts'

it.each([
  ['ws://shop', 80],
  ['WSS://shop', 443],
  ['ws://shop:443', 443],
  ['wss://shop:80', 80],
])('a node that listens on %s takes port %i, as clients of that URL expect', (url, port) => {
  expect(listenTarget(url).port).toBe(port)
})
