import { expect, it } from 'vitest'
import { createRealEnv, silentLog } from '../../core/base/index.ts'
import type { KeyValueStore, Promised } from '../../core/storage/index.ts'
import { FormerSize } from './former-size.ts'

function machine() {
  const real = createRealEnv({ log: silentLog })
  const time = { hours: 0 }
  const env = { ...real, clock: { ...real.clock, wall: () => time.hours * 3_600 } }
  let rows: { key: string; value: string }[] = []
  const keys = {
    list: async () => rows,
    async put(_: string, key: string, value: string) {
      rows = [{ key, value }]
    },
  } as unknown as Promised<KeyValueStore>
  let running: FormerSize | undefined
  async function restart(): Promise<FormerSize> {
    await running?.stop()
    running = new FormerSize(env, env.log.scope('fabric.consensus'))
    await running.restore(keys)
    return running
  }
  return { restart, time }
}

it('lasts for a day from the first restart, however long the node was down', async () => {
  const { restart, time } = machine()
  const first = await restart()
  first.note(3)
  const sizes: number[] = []
  for (time.hours of [100, 123, 125]) {
    const former = await restart()
    former.note(2)
    sizes.push(former.size)
  }
  expect(sizes).toEqual([3, 3, 1])
})

it('ends when the node has counted as many again, so that they can leave', async () => {
  const { restart } = machine()
  const first = await restart()
  first.note(3)
  const former = await restart()
  for (const size of [1, 3, 2]) former.note(size)
  expect(former.size).toBe(1)
})
