import { expect, it } from 'vitest'
import { KeyedMutex } from './keyed-mutex.ts'

it('runs tasks for one key in order, even after a failure, and does not wait for other keys', async () => {
  const mutex = new KeyedMutex()
  const seen: string[] = []
  const gate = Promise.withResolvers<void>()
  const work = (name: string, until?: Promise<void>) => async () => {
    seen.push(`${name} begins`)
    await until
    seen.push(`${name} ends`)
    if (name === 'first') throw new Error('failed')
    return name
  }
  const first = mutex.run('a', work('first', gate.promise))
  const second = mutex.run('a', work('second'))
  expect(await mutex.run('b', work('other'))).toBe('other')
  expect(seen).toEqual(['first begins', 'other begins', 'other ends'])
  expect([mutex.latest('a'), mutex.latest('b')]).toEqual([second, undefined])
  gate.resolve()
  await expect(first).rejects.toThrow('failed')
  await mutex.settled()
  expect(seen.slice(3)).toEqual(['first ends', 'second begins', 'second ends'])
  expect([mutex.latest('a'), mutex.size]).toEqual([undefined, 0])
})
