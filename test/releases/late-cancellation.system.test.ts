/** A cancellation that comes as the function returns, between this release and 0.6.0. */
import { describe, expect, it } from 'vitest'
import type * as Mpreg from '../../src/index.ts'
import * as present from '../../src/index.ts'
import { STORAGES, startNode } from '../support/nodes.ts'
import { buildRelease } from './releases.ts'

const old: typeof Mpreg = await import(buildRelease('0.6.0').module('index.js'))

describe.each(STORAGES)('on %s', (_, storage) => {
  it.each([
    ['a worker of 0.6.0', present, old, '0.6', /completed/],
    // That node accepts the result, unless the worker has learned of the cancellation by then.
    ['a node of 0.6.0', old, present, '0.7', /completed|cancelled/],
  ] as const)(
    'a run ends with %s, and repeats no step',
    async (_, ofNode, ofWorker, defaults, end) => {
      const node = await startNode(ofNode, await storage())
      await using worker = await ofWorker.connect({ url: node.url, defaults })
      let bookings = 0
      let cancelling: Promise<boolean> | undefined
      await worker.workflow('order', async (run) => {
        await run.step('book', () => ++bookings)
        cancelling ??= worker.workflows.get('order', run.id).cancel()
        await cancelling
      }).ready
      const run = await worker.workflows.start('order', null, { timeoutMs: 600_000 })
      await run.result().catch(() => {})
      expect((await run.status()).state).toMatch(end)
      expect(bookings).toBe(1)
    },
  )
})
