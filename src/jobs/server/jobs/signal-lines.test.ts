import { expect, it } from 'vitest'
import { SignalLines } from './signal-lines.ts'

it('signals for a closed run keep their order if their first attempts end in reverse', async () => {
  const lines = new SignalLines()
  const attempts = [0, 1, 2].map(() => Promise.withResolvers<string>())
  const reopened = Promise.withResolvers<void>()
  const stored: number[] = []
  const store = (at: number) => async () => stored.push(at)
  const sent = attempts.map(({ promise }, at) =>
    lines.send(
      'run',
      () => promise,
      () => reopened.promise.then(store(at)),
    ),
  )
  for (const { promise, resolve } of attempts.toReversed()) {
    resolve('ending')
    await promise
  }
  sent.push(lines.send('run', store(3), store(3)))
  reopened.resolve()
  await Promise.all(sent)
  expect(stored).toEqual([0, 1, 2, 3])
})

it('a signal for an open run does not wait for a slow or failed one', async () => {
  const lines = new SignalLines()
  const slow = Promise.withResolvers<string>()
  const first = lines.send('run', () => slow.promise, expect.unreachable)
  expect(await lines.send('run', async () => 'stored', expect.unreachable)).toBe('stored')
  slow.reject(new Error('lost'))
  await expect(first).rejects.toThrow('lost')
})
