import { describe, expect, it } from 'vitest'
import { createCoordination, createVirtualEnv } from '../../../core/base/index.ts'
import { coordinationService } from '../functions/service.ts'
import type { KeyCondition, KeyWrite } from '../key-values/key-value-table.ts'
import { Group } from '../raft/group.ts'
import { TIMING } from '../raft/timing.ts'
import { CoordinationMachine, type Result } from '../state-machine.ts'
import type { Ask } from './leader-client.ts'
import { LeaderService } from './leader-service.ts'
import type { CoordinationAnswers, CoordinationRequest } from './requests.ts'

const SELF = 'ws://a:1#0'

/** Starts a single-member group, whose writes complete immediately unless they are held. */
async function startGroup() {
  const env = createVirtualEnv({ seed: 1 })
  const machine = new CoordinationMachine()
  const ended: unknown[] = []
  let stored = Promise.resolve()
  let service: LeaderService | undefined
  const members = { voters: [SELF], learners: [] }
  const group = new Group<readonly Result[]>(
    {
      env,
      machine,
      timing: TIMING,
      store: { write: () => stored },
      send: () => {},
      changed: () => service?.changed(),
      ended: (cause) => void ended.push(cause),
    },
    { id: SELF, term: 0, votedFor: null, members, snapshot: undefined, entries: [] },
  )
  service = new LeaderService(env, group, machine)
  group.start(true)
  await env.advance(10)
  const answer = service.answer.bind(service)
  return {
    env,
    ended,
    answer,
    machine,
    set: (key: string, value: string) =>
      answer(
        {
          ask: 'write',
          id: env.random.ulid(),
          expected: [],
          writes: [{ key, value: JSON.stringify(value) }],
        },
        5_000,
      ),
    /** @returns A function that releases the held writes. */
    holdWrites(): () => void {
      const { promise, resolve } = Promise.withResolvers<void>()
      stored = promise
      return () => {
        stored = Promise.resolve()
        resolve()
      }
    },
  }
}

describe('a watch', () => {
  it('keeps waiting through any number of changes to other keys', async () => {
    const { answer, ended, env, set } = await startGroup()
    const found = answer({ ask: 'watch', prefix: 'quiet/', after: 1, waitMs: 20_000 }, 30_000)
    for (let round = 0; round < 25; round++) {
      await Promise.all(Array.from({ length: 1_000 }, (_, index) => set(`busy/${index}`, 'x')))
    }
    await set('quiet/a', 'y')
    await env.advance(10)
    expect(await found).toMatchObject({ changes: [{ key: 'quiet/a', value: '"y"' }] })
    expect(ended).toEqual([])
  })

  it('fails without stopping the member when more changes arrive at once than the history keeps', async () => {
    const { answer, ended, set } = await startGroup()
    const found = expect(
      answer({ ask: 'watch', prefix: 'quiet/', after: 1, waitMs: 20_000 }, 30_000),
    ).rejects.toThrow('read the keys again')
    await Promise.resolve()
    await Promise.all(Array.from({ length: 25_000 }, (_, index) => set(`busy/${index % 10}`, 'x')))
    await found
    expect(ended).toEqual([])
  })
})

describe('a full group', () => {
  const value = JSON.stringify('x'.repeat(1_000_000))
  const write = (writes: readonly KeyWrite[], expected: readonly KeyCondition[] = []) =>
    ({ ask: 'write', id: JSON.stringify([writes.length, expected]), expected, writes }) as const

  async function startFullGroup() {
    const started = await startGroup()
    const { keyValues } = started.machine
    for (let index = 0; keyValues.room >= value.length + 10; index++)
      keyValues.write([], [{ key: `key/${index}`, value }], 1)
    await started.set('number', '7')
    return started
  }

  it('refuses additional data but accepts writes that replace values, even during other writes', async () => {
    const { answer, env, machine, set } = await startFullGroup()
    const { keyValues } = machine
    await expect(answer(write([{ key: 'new', value }]), 1_000)).rejects.toThrow('size limit')
    const other = value.replaceAll('x', 'y')
    const changing = Promise.all([
      answer(write([{ key: 'key/1', value: other }]), 1_000),
      set('number', '8'),
      answer(
        write([
          { key: 'key/2', value: null },
          { key: 'new', value },
        ]),
        1_000,
      ),
    ])
    await env.advance(500)
    const revision = expect.any(Number)
    expect(await changing).toEqual([{ revision }, { revision }, { revision }])
    expect(keyValues.get('key/1')?.value).toBe(other)
    expect(keyValues.get('number')?.value).toBe('"8"')
    expect(keyValues.get('key/2')).toBeUndefined()
    expect(keyValues.get('new')?.value).toBe(value)
    // A watcher must not see a deletion for a key that still has a value.
    const seen = keyValues.changesAfter(1, 'key/1', Number.POSITIVE_INFINITY)?.items
    expect(seen?.map(({ key, value: found }) => [key, found === null])).toEqual([['key/1', false]])
  })

  it('changes nothing if a key does not have the expected revision', async () => {
    const { answer, machine } = await startFullGroup()
    const refused = await answer(
      write([{ key: 'key/1', value: value.replaceAll('x', 'y') }], [{ key: 'key/1', revision: 9 }]),
      1_000,
    )
    expect(refused).toEqual({ refused: { key: 'key/1', revision: 1 } })
    expect(machine.keyValues.get('key/1')?.value).toBe(value)
  })
})

describe('a listing that spans several pages', () => {
  it('is a consistent snapshot, whatever changes while it is read', async () => {
    const { answer, env, machine, set } = await startGroup()
    for (let index = 0; index < 60; index++) await set(`shop/${index}`, 'x'.repeat(30_000))
    await set('other', 'not listed')
    let pages = 0
    const ask: Ask = async (request, timeoutMs) => {
      if (request.ask === 'list') {
        pages++
        // Writes keys both before and after the reader's current position.
        const write = (key: string, value: string | null) =>
          answer(
            { ask: 'write', id: env.random.ulid(), expected: [], writes: [{ key, value }] },
            5_000,
          )
        for (const index of [1, 59 - pages]) await write(`shop/${index}`, `${pages}`)
        for (const index of [30 + pages, 10 + pages]) await write(`shop/${index}`, null)
        await write('shop/2', 'null')
      }
      return (await answer(request, timeoutMs)) as Awaited<ReturnType<typeof ask<typeof request>>>
    }
    const coordination = createCoordination(
      env,
      coordinationService(env, ask, () => 'ws://a:1'),
    )
    const found = await coordination.list('shop/')
    expect(pages).toBeGreaterThan(2)
    expect(found.map(({ key, value }) => [key, JSON.stringify(value)])).toEqual(
      machine.keyValues.list('shop/').map(({ key, value }) => [key, value]),
    )
  })

  it('also returns changes in pages, and never splits a write', async () => {
    const { answer } = await startGroup()
    for (let index = 0; index < 8; index++)
      await answer(
        {
          ask: 'write',
          id: `${index}`,
          expected: [],
          writes: ['a', 'b'].map((key) => ({ key, value: `"${'x'.repeat(100_000)}"` })),
        },
        5_000,
      )
    const changes: string[] = []
    const sizes: number[] = []
    for (let after = 0; changes.length < 16;) {
      const part = (await answer(
        { ask: 'watch', prefix: '', after, waitMs: 0 },
        5_000,
      )) as CoordinationAnswers['watch']
      changes.push(...part.changes.map(({ key, revision }) => `${key}${revision}`))
      sizes.push(part.changes.length)
      after = part.revision
    }
    expect(changes).toEqual([1, 2, 3, 4, 5, 6, 7, 8].flatMap((at) => [`a${at}`, `b${at}`]))
    expect(sizes).toEqual([6, 6, 4])
  })
})

describe('a caller waiting for a lock', () => {
  it('gets an answer within its timeout, even if storing its place in the queue took most of that time', async () => {
    const { answer, env, holdWrites } = await startGroup()
    const asked = (holder: string): CoordinationRequest => ({
      ask: 'acquire',
      name: 'nightly',
      holder,
      holders: 1,
      info: '',
      leaseMs: 60_000,
      waitMs: 20_000,
    })
    expect(await answer(asked('first'), 30_000)).toMatchObject({ token: expect.any(Number) })
    const release = holdWrites()
    let answered: unknown
    void answer(asked('second'), 25_000).then((result) => {
      answered = result
    })
    await env.advance(15_000)
    release()
    await env.advance(9_900)
    expect(answered).toEqual({ token: 0 })
  })
})

describe('a lease', () => {
  it('is not renewed once it has expired, even if the log does not record that yet', async () => {
    const { answer, env, holdWrites } = await startGroup()
    const lock = { name: 'nightly', holder: 'h1' }
    const asked = {
      ask: 'acquire',
      ...lock,
      holders: 1,
      info: '',
      leaseMs: 1_000,
      waitMs: 0,
    } as const
    expect(await answer(asked, 5_000)).toMatchObject({ token: expect.any(Number) })
    expect(await answer({ ask: 'renew', ...lock }, 5_000)).toBe(true)
    const release = holdWrites()
    await env.advance(1_001)
    expect(await answer({ ask: 'renew', ...lock }, 5_000)).toBe(false)
    release()
    await env.advance(1)
    expect(await answer({ ask: 'lock', name: 'nightly' }, 5_000)).toBeNull()
  })
})
