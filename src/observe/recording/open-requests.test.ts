import { expect, it } from 'vitest'
import type { WorkScope } from '../../core/base/index.ts'
import { OpenRequests, type Operation } from './open-requests.ts'

const scopes = { batch: {} as WorkScope, report: {} as WorkScope }
const POOL = 'a connection of the pool'
const BUSY = 'a pool whose connections are all in long queries'
type Open = readonly [Operation, keyof typeof scopes, seconds: number]

it.each<[string, Open[], object]>([
  [
    'a holder that has then asked for a second connection',
    [
      ['hold', 'batch', 0],
      ['acquire', 'batch', 1],
    ],
    { reason: 'a pool whose holders all wait for a second connection', key: 'batch' },
  ],
  [
    'one caller that has asked for many connections at once',
    [
      ['acquire', 'batch', 0],
      ['hold', 'batch', 1],
    ],
    { reason: POOL, key: 'batch' },
  ],
  [
    'one caller whose queries are slow',
    [
      ['hold', 'batch', 0],
      ['request', 'batch', 0],
      ['acquire', 'batch', 1],
    ],
    { reason: BUSY, key: 'batch' },
  ],
  [
    'one caller that keeps getting connections',
    [
      ['hold', 'batch', 55],
      ['acquire', 'batch', 56],
    ],
    { reason: POOL, key: 'batch' },
  ],
  [
    'queries without holds beside one transaction',
    [
      ['hold', 'batch', 0],
      ['request', 'report', 0],
      ['request', 'report', 0],
      ['acquire', 'report', 1],
    ],
    { reason: BUSY, key: undefined },
  ],
])('describes a wait for a pool that has %s', (_, all, labels) => {
  const open = new OpenRequests()
  for (const [operation, caller, seconds] of all) {
    const [scope, sinceMs] = [scopes[caller], 1000 * seconds]
    open.add({ name: 'db', labels: { caller }, operation, scope, sinceMs, waitsFor: undefined })
  }
  expect(open.levels(60_000).filter((one) => one.labels.reason)).toMatchObject([{ labels }])
})
