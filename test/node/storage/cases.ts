/** The conformance tests that every storage back end must pass. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import type { LocalQueueStorage, NewMessage } from '../../../src/jobs/storage/index.ts'

/**
 * The asynchronous interface of a storage. `queues` is optional, because a storage whose queues are
 * shared by several nodes gives different guarantees for them.
 */
export type Tested = Pick<LocalQueueStorage, 'close' | 'keys' | 'logs'> &
  Partial<Pick<LocalQueueStorage, 'queues'>>

export interface Subject {
  /** Opens the storage. Each call opens the same storage, with its contents preserved. */
  open(): Promise<Tested>
  /** Removes the storage and all its data. */
  dispose(): Promise<void> | void
}

const NOW_MS = Date.UTC(2030)
const QUEUE = 'orders'

function message(body: string, more: Partial<NewMessage> = {}): NewMessage {
  return { body, rank: 0, sentMs: NOW_MS, dueMs: null, keep: false, ...more }
}

export function storageCases(
  name: string,
  create: () => Promise<Subject> | Subject,
  hasQueues = true,
): void {
  describe(`${name} storage`, () => {
    let subject: Subject
    let storage: Tested

    beforeEach(async () => {
      subject = await create()
      storage = await subject.open()
    })
    afterEach(async () => {
      await storage.close()
      await subject.dispose()
    })

    async function reopenStorage(): Promise<void> {
      await storage.close()
      storage = await subject.open()
    }

    describe('keys and values', () => {
      it('are there again after a restart', async () => {
        await storage.keys.put('a', 'key', 'Zürich 東京 🚲', null)
        await reopenStorage()
        expect(await storage.keys.get('a', 'key', NOW_MS)).toBe('Zürich 東京 🚲')
        expect(await storage.keys.get('b', 'key', NOW_MS)).toBeUndefined()
        expect(await storage.keys.remove('a', 'key')).toBe(true)
        expect(await storage.keys.remove('a', 'key')).toBe(false)
        expect(await storage.keys.get('a', 'key', NOW_MS)).toBeUndefined()
      })

      it('are listed by the letters that keys begin with: no wildcards, and upper case is not lower case', async () => {
        for (const key of ['a_b', 'axb', 'A_B', 'a%c', 'a_🚲', 'a_'])
          await storage.keys.put('n', key, key, null)
        const listed = async (prefix: string): Promise<string[]> =>
          (await storage.keys.list('n', prefix, NOW_MS)).map(({ key }) => key)
        expect(await listed('a_')).toEqual(['a_', 'a_b', 'a_🚲'])
        expect(await listed('a%')).toEqual(['a%c'])
        expect(await listed('')).toHaveLength(6)
      })

      it('are gone once they have expired', async () => {
        await storage.keys.put('n', 'short', '1', NOW_MS + 10)
        await storage.keys.put('n', 'long', '2', NOW_MS + 11)
        expect(await storage.keys.get('n', 'short', NOW_MS + 9)).toBe('1')
        expect(await storage.keys.get('n', 'short', NOW_MS + 10)).toBeUndefined()
        expect(await storage.keys.list('n', '', NOW_MS + 10)).toEqual([{ key: 'long', value: '2' }])
      })

      it('expire at times with a fraction, too', async () => {
        await storage.keys.put('n', 'key', '1', NOW_MS + 9.5)
        expect(await storage.keys.get('n', 'key', NOW_MS + 9)).toBe('1')
        expect(await storage.keys.get('n', 'key', NOW_MS + 10)).toBeUndefined()
      })

      it('are read in pages, in the order of their keys', async () => {
        for (const key of ['b', 'é', 'a', 'B', '🚲'])
          await storage.keys.put('n', key, key, key === 'a' ? NOW_MS : null)
        await storage.keys.put('o', 'c', 'other', null)
        const first = await storage.keys.page('n', '', 2, NOW_MS)
        const second = await storage.keys.page('n', 'b', 9, NOW_MS)
        expect([first, second].map((page) => page.map(({ key }) => key))).toEqual([
          ['B', 'b'],
          ['é', '🚲'],
        ])
      })
    })

    describe('logs', () => {
      it('grow, replace their tail together with their state, and give up their head', async () => {
        expect(await storage.logs.bounds('raft')).toEqual({ first: 1, next: 1, state: null })
        await storage.logs.write('raft', { entries: ['a', 'b', 'c', 'd'], state: 'term 1' })
        expect(
          await storage.logs.write('raft', { from: 3, entries: ['C'], state: 'term 2' }),
        ).toEqual({
          first: 1,
          next: 4,
          state: 'term 2',
        })
        await storage.logs.write('raft', { entries: ['D'] })
        await storage.logs.trim('raft', 2)
        await reopenStorage()
        expect(await storage.logs.bounds('raft')).toEqual({ first: 2, next: 5, state: 'term 2' })
        expect(await storage.logs.read('raft', 2, 10)).toEqual(['b', 'C', 'D'])
        expect(await storage.logs.read('raft', 3, 1)).toEqual(['C'])
        expect(await storage.logs.read('other', 1, 10)).toEqual([])
      })

      it('go on where they were after all entries were given up', async () => {
        await storage.logs.write('raft', { entries: ['a', 'b'] })
        await storage.logs.trim('raft', 9)
        expect(await storage.logs.write('raft', { entries: ['c'] })).toMatchObject({
          first: 3,
          next: 4,
        })
        expect(await storage.logs.read('raft', 1, 10)).toEqual(['c'])
      })
    })

    if (!hasQueues) return

    describe('queues', () => {
      let queues: LocalQueueStorage['queues']
      const bodies = async (max = 100, nowMs = NOW_MS): Promise<string[]> =>
        (await queues.take(QUEUE, max, nowMs)).messages.map(({ body }) => body)

      const open = (): void => {
        queues = storage.queues as LocalQueueStorage['queues']
      }
      const reopen = async (): Promise<void> => {
        await reopenStorage()
        open()
      }
      beforeEach(async () => {
        open()
        await queues.define(QUEUE, '{"max_size":5}')
      })

      it('are there again after a restart, with their messages', async () => {
        await queues.define('empty', '{}')
        await queues.define(QUEUE, '{"max_size":6}')
        await queues.add(QUEUE, message('"東京"'))
        await reopen()
        expect(await queues.queues()).toEqual([
          { name: QUEUE, config: '{"max_size":6}', messages: 1 },
          { name: 'empty', config: '{}', messages: 0 },
        ])
        expect(await bodies()).toEqual(['"東京"'])
      })

      it('hand out each message once: the highest rank first, then in the order of sending', async () => {
        for (const [index, rank] of [1, 10, 5, 10, -3].entries())
          await queues.add(QUEUE, message(`${index}`, { rank }))
        expect(await queues.take(QUEUE, 3, NOW_MS)).toMatchObject({
          messages: [
            { body: '1' },
            { body: '3' },
            { body: '2', rank: 5, attempt: 0, sentMs: NOW_MS },
          ],
          next: { rank: 1 },
          dueMs: null,
        })
        expect(await bodies()).toEqual(['0', '4'])
        expect(await bodies()).toEqual([])
      })

      it('leave a message with the node that sent it, unless others of its rank wait before it', async () => {
        expect(await queues.add(QUEUE, message('a', { keep: true }))).toMatchObject({
          isKept: true,
        })
        expect(await queues.add(QUEUE, message('b'))).toMatchObject({ isKept: false })
        expect(await queues.add(QUEUE, message('c', { keep: true }))).toMatchObject({
          isKept: false,
        })
        expect(await queues.add(QUEUE, message('urgent', { keep: true, rank: 1 }))).toMatchObject({
          isKept: true,
        })
        expect(await bodies()).toEqual(['b', 'c'])
        expect(await queues.add(QUEUE, message('d', { keep: true }))).toMatchObject({
          isKept: true,
        })
        expect(await bodies()).toEqual([])
        await reopen()
        expect(await bodies()).toEqual(['urgent', 'a', 'b', 'c', 'd'])
      })

      it('give ids that rise, also when the clock is set back, and after a restart', async () => {
        const ids: number[] = []
        for (const sentMs of [NOW_MS, NOW_MS, NOW_MS - 5_000])
          ids.push((await queues.add(QUEUE, message('m', { sentMs }))).id)
        await reopen()
        ids.push((await queues.add(QUEUE, message('m', { sentMs: NOW_MS - 9_000 }))).id)
        expect(ids).toEqual([...new Set(ids)].sort((a, b) => a - b))
      })

      it('have what was removed no more', async () => {
        const { id } = await queues.add(QUEUE, message('gone', { keep: true }))
        await queues.add(QUEUE, message('here', { keep: true }))
        await queues.change(QUEUE, [['remove', id]])
        await reopen()
        expect(await bodies()).toEqual(['here'])
      })

      it('take many messages together as one after another, and give up any of them', async () => {
        const sent = Array.from({ length: 40 }, (_, index) =>
          message(`${index}`, { keep: index !== 38, rank: index === 39 ? 1 : 0 }),
        )
        const ids: number[] = []
        for (const outcome of await queues.addAll(QUEUE, sent)) {
          if ('error' in outcome) throw outcome.error
          expect(outcome.value.isKept).toBe(ids.length !== 38)
          ids.push(outcome.value.id)
        }
        expect(ids).toEqual([...new Set(ids)].sort((a, b) => a - b))
        const gone = new Set([0, 3, 4, 5, 7, 30, 31, 39])
        await queues.change(
          QUEUE,
          [...gone].map((index) => ['remove', ids[index] ?? 0]),
        )
        await reopen()
        expect(await bodies()).toEqual(
          sent.filter((_, index) => !gone.has(index)).map(({ body }) => body),
        )
      })

      it('hold back what is delayed until it is due', async () => {
        await queues.add(QUEUE, message('late', { dueMs: NOW_MS + 50 }))
        await queues.add(QUEUE, message('later', { dueMs: NOW_MS + 60 }))
        await queues.add(QUEUE, message('mine', { dueMs: NOW_MS + 40, keep: true }))
        await queues.add(QUEUE, message('now'))
        expect(await queues.take(QUEUE, 9, NOW_MS)).toMatchObject({
          messages: [{ body: 'now' }],
          next: null,
          dueMs: NOW_MS + 50,
        })
        expect(await bodies(9, NOW_MS + 50)).toEqual(['late'])
        await reopen()
        expect((await bodies(9, NOW_MS + 60)).sort()).toEqual(['late', 'later', 'mine', 'now'])
      })

      it('remember after a restart how often a message was delivered, and until when it waits', async () => {
        const kept = await queues.add(QUEUE, message('kept', { keep: true }))
        await queues.add(QUEUE, message('taken'))
        const [taken] = (await queues.take(QUEUE, 1, NOW_MS)).messages
        await queues.change(QUEUE, [
          ['note', kept.id, 2, null],
          ['note', taken?.id ?? 0, 1, NOW_MS + 10],
        ])
        expect(await bodies(9, NOW_MS + 99)).toEqual([])
        await reopen()
        expect(await queues.take(QUEUE, 9, NOW_MS)).toMatchObject({
          messages: [{ body: 'kept', attempt: 2 }],
          dueMs: NOW_MS + 10,
        })
        expect((await queues.take(QUEUE, 9, NOW_MS + 10)).messages).toMatchObject([
          { body: 'taken', attempt: 1 },
        ])
      })

      it('do not hand out a message again that the node has, although its delay is over', async () => {
        await queues.add(QUEUE, message('first'))
        const { id } = await queues.add(QUEUE, message('mine', { dueMs: NOW_MS + 1, keep: true }))
        await queues.add(QUEUE, message('last'))
        await queues.change(QUEUE, [['note', id, 1, null]])
        expect(await bodies(9, NOW_MS + 5)).toEqual(['first', 'last'])
      })

      it('keep dead letters, oldest first, and make messages of them again', async () => {
        for (const body of ['a', 'b', 'c']) await queues.add(QUEUE, message(body))
        const { messages } = await queues.take(QUEUE, 9, NOW_MS)
        await queues.change(
          QUEUE,
          [...messages].reverse().map(({ body, id }) => ['bury', id, `why ${body}`]),
        )
        await reopen()
        expect(await bodies()).toEqual([])
        const letters = await queues.letters(QUEUE)
        expect(letters).toMatchObject([
          { letter: 'why c', body: 'c' },
          { body: 'b' },
          { body: 'a' },
        ])
        const [c, b] = letters
        await queues.change(QUEUE, [['forget', c?.id ?? 0]])
        const revived = { rank: 0, sentMs: NOW_MS, dueMs: null, keep: true }
        expect(await queues.revive(QUEUE, b?.id ?? 0, revived)).toMatchObject({ isKept: true })
        expect(await queues.revive(QUEUE, b?.id ?? 0, revived)).toBeUndefined()
        await reopen()
        expect(await queues.letters(QUEUE)).toMatchObject([{ body: 'a' }])
        expect(await queues.take(QUEUE, 9, NOW_MS)).toMatchObject({
          messages: [{ body: 'b', attempt: 0 }],
        })
      })

      it('remove what is too old, as far as it is with the store', async () => {
        await queues.add(QUEUE, message('mine', { keep: true }))
        await queues.add(QUEUE, message('old'))
        await queues.add(QUEUE, message('old too', { rank: 4, sentMs: NOW_MS + 1 }))
        await queues.add(QUEUE, message('new', { sentMs: NOW_MS + 9 }))
        expect(await queues.removeSentBefore(QUEUE, NOW_MS + 9)).toBe(2)
        expect(await queues.removeSentBefore(QUEUE, NOW_MS + 9)).toBe(0)
        await reopen()
        expect(await bodies()).toEqual(['mine', 'new'])
      })

      it('take no notice of what is said of messages that are gone', async () => {
        const { id } = await queues.add(QUEUE, message('m', { keep: true }))
        await queues.change(QUEUE, [['remove', id]])
        await queues.change(QUEUE, [
          ['note', id, 1, NOW_MS],
          ['bury', id, 'why'],
          ['remove', id],
          ['forget', id],
        ])
        await reopen()
        expect(await queues.letters(QUEUE)).toEqual([])
        expect(await queues.take(QUEUE, 9, NOW_MS)).toEqual({
          messages: [],
          next: null,
          dueMs: null,
        })
      })

      it('remember fingerprints until they end', async () => {
        const fingerprint = { text: 'abc', endsMs: NOW_MS + 10 }
        await queues.add(QUEUE, message('m', { fingerprint }))
        await reopen()
        expect(await queues.fingerprints(QUEUE, NOW_MS + 9)).toEqual([fingerprint])
        expect(await queues.fingerprints(QUEUE, NOW_MS + 10)).toEqual([])
      })

      it('remember the keys of senders with their messages until they end', async () => {
        const keyOf = (n: number) => ({ text: `key ${n}`, endsMs: NOW_MS + n })
        const fingerprint = { text: 'abc', endsMs: NOW_MS + 2 }
        await queues.add(QUEUE, message('m', { repeatKey: keyOf(1), fingerprint }))
        await queues.addAll(QUEUE, [
          message('m', { repeatKey: keyOf(3) }),
          message('m'),
          message('m', { repeatKey: keyOf(4) }),
        ])
        await reopen()
        expect(await bodies()).toEqual(['m', 'm', 'm', 'm'])
        expect(await queues.removeFingerprints(QUEUE, NOW_MS + 1)).toBe(1)
        const left = await queues.fingerprints(QUEUE, NOW_MS)
        expect(left.map(({ text }) => text)).toEqual(['abc', 'key 3', 'key 4'])
        // Keys that were stored together may expire together, but never before their own expiry
        // time.
        expect(left.every(({ endsMs }, n) => endsMs >= NOW_MS + 2 + n)).toBe(true)
        expect(await queues.removeFingerprints(QUEUE, NOW_MS + 9)).toBeGreaterThan(0)
        expect(await queues.removeFingerprints(QUEUE, NOW_MS + 9)).toBe(0)
      })

      it('take nothing more once they were deleted', async () => {
        await queues.drop(QUEUE)
        await expect(queues.add(QUEUE, message('late'))).rejects.toMatchObject({
          code: 'storage_missing',
          message: `queue ${QUEUE} was deleted: create it again, or send to another one`,
        })
        expect(await bodies()).toEqual([])
      })

      it('end with all they have, and leave nothing to a queue of the same name', async () => {
        const { id } = await queues.add(
          QUEUE,
          message('m', { fingerprint: { text: 'abc', endsMs: NOW_MS + 10 } }),
        )
        await queues.change(QUEUE, [['bury', id, 'why']])
        await queues.add(QUEUE, message('m', { dueMs: NOW_MS + 1 }))
        await queues.drop(QUEUE)
        expect(await queues.queues()).toEqual([])
        await queues.define(QUEUE, '{}')
        await reopen()
        expect(await queues.queues()).toMatchObject([{ name: QUEUE, messages: 0 }])
        expect(await queues.letters(QUEUE)).toEqual([])
        expect(await queues.fingerprints(QUEUE, NOW_MS)).toEqual([])
        expect(await bodies(9, NOW_MS + 9)).toEqual([])
      })
    })
  })
}
