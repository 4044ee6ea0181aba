import { MessageChannel, receiveMessageOnPort } from 'node:worker_threads'
import { describe, expect, it, onTestFinished } from 'vitest'
import type { Call } from '../../../jobs/storage/calls.ts'
import { GroupCommit } from './group-commit.ts'
import { type Packed, packAnswers, unpackCalls } from './packing.ts'

describe('calls to the SQLite thread', () => {
  it('that can wait share the transaction of the next call, or soon get their own', async () => {
    const { port1, port2 } = new MessageChannel()
    const groups: (readonly Call[])[] = []
    port2.on('message', (packed: Packed) => {
      const asked = unpackCalls(packed)
      groups.push(asked)
      port2.postMessage(packAnswers(asked.map(([, method]) => ({ value: method }))))
    })
    const group = new GroupCommit(port1, new Int32Array(new SharedArrayBuffer(4)))
    const ask = group.ask.bind(group)
    port2.postMessage(packAnswers([{ value: { path: 'path', remarks: [] } }]))
    await group.opened
    const patient: Call = ['queues', 'change', 'jobs', [['remove', 1]], 'lingering']
    const urgent: Call = [
      'queues',
      'add',
      'jobs',
      { body: 'x', rank: 0, sentMs: 1, dueMs: null, keep: true },
    ]
    const first = ask(patient)
    await new Promise((resolve) => setImmediate(resolve))
    expect(groups).toEqual([])
    expect(await Promise.all([first, ask(urgent)])).toEqual(['change', 'add'])
    expect(await ask(patient)).toBe('change')
    // The thread does not need to know which calls could wait.
    const change = patient.slice(0, 4)
    expect(groups).toEqual([[change, urgent], [change]])
    port1.close()
  })

  it('that carry a lot of text are posted as soon as the thread is free, within the same event loop turn', async () => {
    const { add, port, posted } = await withLongMessages()

    const first = add()
    expect(await posted()).toBe(0)
    const second = add()
    expect(await posted()).toBe(2)
    void add()
    void add()
    expect(await posted()).toBe(0)
    port.postMessage(packAnswers([{ value: 1 }, { value: 2 }]))
    void add()
    expect(await posted()).toBe(3)
    expect(await Promise.all([first, second])).toEqual([1, 2])
  })

  it('share one transaction with all calls from the same callback and its promises, however large they are', async () => {
    const { add, group, posted } = await withLongMessages()
    const note = () => void group.ask(['keys', 'put', 'notes', 'key', '', null])

    void add()
    void add()
    note()
    void Promise.resolve().then(note).then(note)

    expect(await posted()).toBe(5)
  })
})

/** Sets up a group commit with messages so long that two of them fill a transaction. */
async function withLongMessages() {
  const { port1, port2: port } = new MessageChannel()
  onTestFinished(() => port1.close())
  const group = new GroupCommit(port1, new Int32Array(new SharedArrayBuffer(4)))
  port.postMessage(packAnswers([{ value: { path: 'path', remarks: [] } }]))
  await group.opened
  const message = { body: 'x'.repeat(40_000), rank: 0, sentMs: 1, dueMs: null, keep: true }
  return {
    group,
    port,
    add: () => group.ask(['queues', 'add', 'jobs', message]),
    /**
     * Returns the number of calls in the next group that is posted before the event loop continues.
     */
    async posted(): Promise<number> {
      await Promise.resolve()
      await new Promise((resolve) => process.nextTick(resolve))
      return unpackCalls(receiveMessageOnPort(port)?.message ?? []).length
    },
  }
}
