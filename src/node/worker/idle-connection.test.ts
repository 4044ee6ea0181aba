import { expect, it } from 'vitest'
import { createRealEnv, silentLog } from '../../core/base/index.ts'
import { IdleConnection } from './idle-connection.ts'

it('closes the connection after a long call that overlaps a short one', async () => {
  const long = Promise.withResolvers<void>()
  const kept: Promise<unknown>[] = []
  let disconnects = 0
  const { timers } = createRealEnv({ log: silentLog })
  const idle = new IdleConnection(timers, async () => void disconnects++)
  idle.keepAwake = (promise) => void kept.push(promise)
  void idle.after(long.promise, () => false)
  await idle.after(Promise.resolve(), () => false)
  await kept[1]
  expect(disconnects).toBe(0)
  long.resolve()
  await kept[0]
  expect(disconnects).toBe(1)
})
