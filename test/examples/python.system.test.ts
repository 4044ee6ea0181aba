import path from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'
import { createNode } from '../../src/index.ts'
import { startCommand } from '../support/run-mpreg.ts'

it('the example in Python calls, publishes and consumes over TCP', async () => {
  const node = await createNode({
    listen: ['tcp://127.0.0.1:0'],
    enableDefaultQueue: true,
    monitoringEnabled: false,
    logLevel: 'ERROR',
  })
  await node.start()
  onTestFinished(() => node.stop())
  const program = path.join(root, 'examples', 'python', 'client.py')

  // -I and -S leave it the standard library only.
  const python = startCommand('python3', ['-I', '-S', program, node.endpoints[1] as string])

  const { code, stderr, stdout } = await python.finished
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
  expect(stdout.split('\n')).toEqual([
    'echo answers hello',
    expect.stringMatching(/^unknown fails: Command not found/),
    "event on orders.created {'order': 7}",
    "bill for {'order': 7} at attempt 2",
    '',
  ])
  expect(await node.call('queue_info', 'bills')).toMatchObject({
    statistics: { messages_acknowledged: 1 },
  })
})
