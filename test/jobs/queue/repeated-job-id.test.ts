/** Checks what a program learns when it submits a job under the id of one that will never run. */
import { expect, it, onTestFinished } from 'vitest'
import { createNode } from '../../../src/index.ts'

it.each(['cancelled', 'removed'])(
  'tells the caller, and warns once, if the id belongs to a job that was %s',
  async (state) => {
    const warnings: string[] = []
    const node = await createNode(
      { host: '127.0.0.1', port: 0, logLevel: 'WARNING' },
      { logSink: (line) => void (line.includes('reminders') && warnings.push(line)) },
    )
    onTestFinished(() => node.stop())
    await node.start()
    await node.declareQueue('reminders')
    const submit = (messageId: string, delaySeconds = 3_600) =>
      node.submit('reminders', messageId, { messageId, delaySeconds })
    const first = await submit('at-nine')
    expect([first.isNew, (await submit('at-nine')).isNew, warnings]).toEqual([true, false, []])

    await (state === 'cancelled' ? first.cancel('moved') : node.anywhere.queues.purge('reminders'))
    const again = [await submit('at-nine', 0), await submit('at-nine', 0)]

    expect(again.map(({ isNew }) => isNew)).toEqual([false, false])
    expect(warnings).toEqual([expect.stringMatching(`is ${state}.*job.isNew.*job.retry`)])
    node.consume('reminders', ({ payload }) => payload)
    expect(await (await submit('at-ten', 0)).result()).toBe('at-ten')
  },
)
