/** Queues in memory and in SQLite, in virtual time. */

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createVirtualEnv } from '../../../../src/core/base/index.ts'
import { openInThread } from '../../../node/storage/in-thread.ts'
import { createQueue } from '../../../support/queues.ts'
import type { OpenSubject } from './compare.ts'

const traits = { returnedGoFirst: true, restartEndsDeliveries: true }

export const inMemory: OpenSubject = async (config) => {
  const env = createVirtualEnv({ seed: 1 })
  const queue = createQueue({ env, name: 'q', config })
  return {
    traits,
    env,
    queue,
    advance: (seconds) => env.advance(seconds * 1000),
    reconfigure(next) {
      queue.reconfigure(next)
      return env.advance(0)
    },
    close: async () => void queue.close(),
  }
}

export const inSqlite: OpenSubject = async (firstConfig) => {
  const env = createVirtualEnv({ seed: 1 })
  const directory = mkdtempSync(join(tmpdir(), 'mpreg-model-'))
  let config = firstConfig

  function start() {
    const storage = openInThread({
      directory,
      filename: 'model.sqlite',
      node: 'model',
      synchronous: 'OFF',
      writeAheadLog: true,
    })
    storage.now.queues.define('q', JSON.stringify(config))
    const messages = storage.now.queues.queues()[0]?.messages ?? 0
    const place = { storage, messages, nowMs: () => env.clock.wall() * 1000 }
    return { storage, queue: createQueue({ env, name: 'q', config, place }) }
  }
  let node = start()

  async function stop(): Promise<void> {
    node.queue.close()
    await env.advance(0)
    await node.storage.close()
  }

  return {
    traits,
    env,
    get queue() {
      return node.queue
    },
    advance: (seconds) => env.advance(seconds * 1000),
    reconfigure(next) {
      config = next
      node.queue.reconfigure(next)
      return env.advance(0)
    },
    async restart() {
      await stop()
      node = start()
      // The queue notices that a stored message has ended only when it first reads the message.
      await node.queue.peek(1)
    },
    async close() {
      await stop()
      rmSync(directory, { recursive: true })
    },
  }
}
