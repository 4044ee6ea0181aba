import { expect, it } from 'vitest'
import { createVirtualEnv } from '../../../../core/base/index.ts'
import type { PostgresQueueState, PostgresQueueStore } from '../../../storage/index.ts'
import { QUEUES_PRESETS, queueConfig } from '../../front/config.ts'
import { PostgresQueue } from './postgres-queue.ts'

const EMPTY = { waiting: 0, delayed: 0, inFlight: 0, dead: 0, firstConfig: null }
const withHeld = (held: number) => ({ ...EMPTY, held }) as PostgresQueueState

it('a full queue stays full when a slow poll answers after a later one', async () => {
  const store = {
    jobs: {
      signals: { followLate: () => () => {}, starts: { follow: () => () => {} } },
      steps: { followDue: () => () => {} },
    },
  } as unknown as PostgresQueueStore
  const queue = new PostgresQueue({
    env: createVirtualEnv({ seed: 1 }),
    name: 'q',
    config: queueConfig('q', {}, QUEUES_PRESETS.standard.queue),
    number: 1,
    id: 'q',
    store,
    onDelivered: () => {},
  })
  const { engine } = queue
  const slow = engine.beginPoll()
  await engine.polled(withHeld(5), engine.beginPoll())
  await engine.polled(withHeld(0), slow)
  expect(engine.intake.held).toBe(5)
  await engine.polled(withHeld(0), engine.beginPoll())
  expect(engine.intake.held).toBe(0)
  queue.close()
})
