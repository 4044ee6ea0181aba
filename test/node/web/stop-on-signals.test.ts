/**
 * `stopOnSignals` in a real process. stop-on-signals.system.test.ts has the cases in which
 * something goes wrong.
 */
import { describe, expect, it } from 'vitest'
import { STEPS_IN_ORDER, stopDuringWork } from './stopping-program.ts'
import { createQuietNode } from './web-world.ts'

describe('stopOnSignals', () => {
  it('stops requests, workers, clients, the node and the process, in this order', async () => {
    const program = await stopDuringWork('plain')

    expect(await program.ended).toEqual([0, null])
    expect(program.steps()).toEqual(STEPS_IN_ORDER)
    expect(program.log()).toBe('')
  })

  it('rejects a step that cannot be stopped, before it listens for signals', async () => {
    const node = await createQuietNode()
    const listeners = process.listenerCount('SIGTERM')

    expect(() => node.stopOnSignals({ clients: [Promise.resolve() as never] })).toThrow(
      'a method stop or close',
    )
    expect(process.listenerCount('SIGTERM')).toBe(listeners)
  })
})
