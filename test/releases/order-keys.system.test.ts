/** Release 0.7.0 knows nothing of parked messages, and must neither strand nor reorder them. */
import { expect, it, vi } from 'vitest'
import * as present from '../../src/index.ts'
import { isPostgresNeeded } from '../node/storage/postgres-server.ts'
import { inPostgres, startNode } from '../support/nodes.ts'
import { buildRelease } from './releases.ts'

const old: typeof present = await import(buildRelease('0.7.0').module('index.js'))
const QUEUES = ['plain', 'fair']

it.runIf(isPostgresNeeded)(
  'the backlog of an order key keeps its order over an upgrade, a rollback and a second upgrade',
  async () => {
    const storage = await inPostgres()
    const handled = QUEUES.map((): unknown[] => [])
    let sent = 0
    for (const release of [old, present, old, present]) {
      const node = await startNode(release, storage)
      for (const name of QUEUES) await node.declareQueue(name, { fairShare: name === 'fair' })
      for (const end = sent + 20; sent < end; sent++)
        for (const name of QUEUES) await node.send(name, sent, { orderKey: 'k' })
      for (const [at, name] of QUEUES.entries()) {
        for (let left = sent < 80 ? 5 : 65; left > 0; left--) {
          const { message_id, payload } = await vi.waitUntil(async () => {
            const taken = await node.call('queue_receive', name, 16, 1)
            return (taken as { message_id: string; payload: unknown }[])[0]
          }, 60_000)
          handled[at]?.push(payload)
          await node.call('queue_ack', name, message_id)
        }
      }
      await node.stop()
    }
    expect(handled).toEqual(QUEUES.map(() => Array.from({ length: sent }, (_, n) => n)))
  },
  300_000,
)
