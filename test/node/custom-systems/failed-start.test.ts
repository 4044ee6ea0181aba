import { expect, it } from 'vitest'
import { createNode, type SystemDefinition } from '../../../src/index.ts'

it('stops a system only after it has finished starting, even if another system failed to start', async () => {
  const steps: string[] = []
  const restored = Promise.withResolvers<void>()
  const slow: SystemDefinition = {
    name: 'slow',
    create: () => ({
      api: {},
      snapshot: () => ({}),
      async restore() {
        await restored.promise
        steps.push('restored')
      },
      drain: () => void steps.push('drained'),
      stop: () => void steps.push('stopped'),
    }),
  }
  const damaged: SystemDefinition = {
    name: 'damaged',
    create: () => ({
      api: {},
      snapshot: () => ({}),
      async restore() {
        // The other system is still restoring when this failure is reported.
        setImmediate(restored.resolve)
        throw new Error('its state is damaged')
      },
    }),
  }
  const node = await createNode(
    { port: 0, monitoringEnabled: false, logLevel: 'CRITICAL' },
    { systems: [slow, damaged] },
  )
  await expect(node.start()).rejects.toThrow('its state is damaged')
  expect(steps).toEqual(['restored', 'drained', 'stopped'])
})
