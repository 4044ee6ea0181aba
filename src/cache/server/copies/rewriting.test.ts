import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { sampled } from '../../../../test/support/sampled.ts'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { RawJson } from '../../../core/wire/index.ts'
import { Replication } from '../fabric/replication.ts'
import { cacheKeyOf, keyText } from '../keys.ts'
import { ALL_LEVELS, CacheLevels, NO_METADATA, ORDINARY } from '../levels.ts'
import { MemoryCopies } from './memory-copies.ts'

const UNKNOWN_PLACE = 2 ** 30
const [ADA, BOB] = ['ws://ada:1', 'ws://bob:1']

/**
 * Creates a node without peers.
 * @param replaces Whether it replaces values in place.
 */
function created(replaces: boolean) {
  const env = createVirtualEnv({ seed: 1 })
  const memory = new MemoryCopies(env, 100_000)
  const copies = replaces ? memory : { ...memory, rewrite: () => false }
  const alone = {
    clusterId: 'oak',
    coordinates: { latitude: 0, longitude: 0 },
    network: { peers: () => [], send: () => false, isBusy: () => false },
  }
  const replication = new Replication({ ...alone, env, nodeId: ADA, copies })
  return {
    env,
    copies,
    replication,
    levels: new CacheLevels({ env, nodeId: () => ADA, copies, others: () => replication }),
  }
}

const operation = fc.record({
  kind: fc.constantFrom(
    'write',
    'write',
    'write',
    'write',
    'read',
    'delete',
    'from another node',
    'invalidate',
  ),
  identifier: fc.constantFrom('a', 'b', 'ü'),
  text: fc.constantFrom('', 'x', 'é', '🚲'),
  length: fc.constantFrom(1, 20, 100, 400),
  metadata: fc.constantFrom(
    {},
    {},
    {},
    { ttl_seconds: 5 },
    { computation_cost_ms: 3 },
    { created_by: 'elm' },
    { geographic_hints: ['eu'] },
  ),
  tags: fc.constantFrom([], [], [], ['t']),
  dependsOn: fc.constantFrom('', '', '', '', 'a'),
  pauseMs: fc.constantFrom(0, 0, 10, 4_000, 12_000),
  isOfClient: fc.boolean(),
})

describe('a value that replaces one written by the same node', () => {
  it('has the same effect as storing it from scratch', async () => {
    await fc.assert(
      fc.property(fc.array(operation, { maxLength: 40, size: 'max' }), async (operations) => {
        const both = [created(true), created(false)]
        for (const {
          dependsOn,
          identifier,
          isOfClient,
          kind,
          length,
          metadata,
          pauseMs,
          tags,
          text,
        } of operations) {
          const key = cacheKeyOf({ namespace: 'n', identifier, tags })
          const dependencies =
            dependsOn === '' ? [] : [cacheKeyOf({ namespace: 'n', identifier: dependsOn })]
          const value = new RawJson(JSON.stringify(text.repeat(length)))
          for (const { copies, env, levels } of both) {
            const described = { ...NO_METADATA, ...metadata, dependencies }
            if (kind === 'write') {
              // Clients pass their keys as strings.
              const isRewritten =
                isOfClient &&
                tags.length === 0 &&
                levels.rewrite(`n:${identifier}`, UNKNOWN_PLACE, value.text, described)
              if (!isRewritten) await levels.write(key, value, described, ORDINARY)
            } else if (kind === 'read') await levels.read(key, ORDINARY)
            else if (kind === 'delete') await levels.delete(key, ORDINARY)
            else if (kind === 'invalidate') await levels.invalidate('n:a*', ORDINARY)
            else
              copies.keep(
                {
                  key,
                  value,
                  metadata: described,
                  writtenAt: env.clock.wall(),
                  clock: { [BOB]: 1 },
                  writer: BOB,
                },
                ALL_LEVELS,
                BOB,
              )
            await env.advance(pauseMs)
          }
        }
        const [now, before] = both.map(({ copies, levels, replication }) => ({
          all: [...copies.all()],
          held: [...copies.held()],
          statistics: copies.statistics(),
          counts: levels.counts,
          known: replication.snapshot().changes_known,
          changedAt: ['a', 'b', 'ü'].map((identifier) =>
            replication.changedAt(cacheKeyOf({ namespace: 'n', identifier })),
          ),
        }))
        expect(now).toEqual(before)
      }),
      { numRuns: sampled(60) },
    )
  })

  it('belongs to the namespace of the latest write, even if two keys have the same text', async () => {
    const { copies, levels } = created(true)
    const [first, second] = [
      cacheKeyOf({ namespace: 'n', identifier: 'a:b' }),
      cacheKeyOf({ namespace: 'n:a', identifier: 'b' }),
    ]
    for (const key of [first, second])
      await levels.write(key, new RawJson('1'), NO_METADATA, ORDINARY)
    expect(copies.peek(keyText(first))?.key).toEqual(second)
  })

  it('is replaced in place only while no other node needs to be told', async () => {
    const { copies, levels } = created(true)
    const { rewrite } = copies as MemoryCopies
    const key = cacheKeyOf('n:a')
    await levels.write(key, new RawJson('1'), NO_METADATA, ORDINARY)
    let replaced = 0
    const counting = {
      ...copies,
      rewrite: (...given: Parameters<typeof rewrite>) => rewrite(...given) && ++replaced > 0,
    }
    for (const isAlone of [true, false]) {
      const { env, replication } = created(true)
      Object.defineProperty(replication, 'isAlone', { get: () => isAlone })
      replication.changedAgain = (_key, _writer, from) => from
      const again = new CacheLevels({
        env,
        nodeId: () => ADA,
        copies: counting,
        others: () => replication,
      })
      await again.write(key, new RawJson('2'), NO_METADATA, ORDINARY)
    }
    expect([replaced, copies.peek(keyText(key))?.value?.text]).toEqual([1, '2'])
  })
})
