import { expect, it, onTestFinished, vi } from 'vitest'

it.each([
  ['24.0.0', [true, true]],
  ['22.18.0', [true, false]],
])('recognises a handler on Node.js %s before and after an await: %j', async (node, expected) => {
  vi.stubGlobal('process', { ...process, versions: { node } })
  onTestFinished(() => void vi.unstubAllGlobals())
  const path = `./own-handler.ts?node=${Number.parseInt(node, 10)}`
  const own = new ((await import(path)) as typeof import('./own-handler.ts')).OwnHandler()
  // The words in a handler's source make no difference.
  const consumer = { stop: () => own.isRunning }
  const handle = own.track(async () => [
    consumer.stop(),
    await Promise.resolve().then(consumer.stop),
  ])
  expect(await handle()).toEqual(expected)
  expect(own.isRunning).toBe(false)
})
