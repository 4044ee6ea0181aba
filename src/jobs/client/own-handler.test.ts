import { expect, it, onTestFinished, vi } from 'vitest'

it.each([
  ['node', process, [true, true]],
  ['browser', { ...process, getBuiltinModule: undefined }, [true, false]],
])('recognises a handler in a %s before and after an await', async (runtime, global, expected) => {
  vi.stubGlobal('process', global)
  onTestFinished(() => void vi.unstubAllGlobals())
  const path = `./own-handler.ts?runtime=${runtime}`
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
