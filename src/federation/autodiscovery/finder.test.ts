import { describe, expect, it } from 'vitest'
import { createVirtualEnv, type LogScope, silentLog } from '../../core/base/index.ts'
import { Finder, foundUrls } from './finder.ts'
import type { FoundCluster, Source, SourceAnswer } from './source.ts'

const cluster = (
  cluster_id: string,
  server_url = `ws://${cluster_id}:1`,
  health_score = 100,
): FoundCluster => ({
  cluster_id,
  server_url,
  health_score,
  cluster_name: cluster_id,
  region: 'eu',
  bridge_url: server_url,
  health_status: 'unknown',
  metadata: {},
  discovery_source: 'test',
})

/** Creates sources that return the given answers. An answer that is an error is thrown. */
function finding(...answers: (readonly FoundCluster[] | Error | Partial<SourceAnswer>)[]) {
  const logged: string[] = []
  const log: LogScope = { ...silentLog, warn: (text) => logged.push(text), scope: () => log }
  const env = createVirtualEnv({ seed: 1, log })
  const asked = answers.map(() => 0)
  const sources = answers.map(
    (_, at): Source => ({
      protocol: 'test',
      name: `source ${at}`,
      intervalSeconds: 30,
      knowsClusters: true,
      async ask() {
        asked[at] = (asked[at] ?? 0) + 1
        const answer = answers[at] ?? []
        if (answer instanceof Error) throw answer
        return {
          clusters: [],
          omitted: [],
          ...('length' in answer ? { clusters: answer } : answer),
        }
      },
    }),
  )
  let changes = 0
  let isAlone = false
  const finder = new Finder({ env, isAlone: () => isAlone, changed: () => changes++ }, sources)
  return {
    answers,
    asked,
    env,
    finder,
    logged,
    changes: () => changes,
    alone(now: boolean) {
      isAlone = now
    },
    urls: (isWanted = (_id: string) => true) =>
      foundUrls(finder.sources, 'ws://own', isWanted).sort(),
  }
}

describe('a finder', () => {
  it('merges the lists of its sources without duplicate nodes, and omits unhealthy and unwanted clusters', async () => {
    const it = finding(
      [cluster('a'), cluster('b')],
      [cluster('b', 'WS://B:1/'), cluster('c'), cluster('ill', 'ws://ill:1', 49)],
    )
    it.finder.start()
    await it.env.advance(0)
    expect(it.urls()).toEqual(['ws://a:1', 'ws://b:1', 'ws://c:1'])
    expect(it.urls((id) => id !== 'c')).toEqual(['ws://a:1', 'ws://b:1'])
  })

  it('reports a change once, and keeps the last list of a source that fails', async () => {
    const it = finding([cluster('a'), cluster('b')])
    it.finder.start()
    await it.env.advance(60_000)
    expect(it.changes()).toBe(1)
    it.answers[0] = [cluster('a')]
    await it.env.advance(90_000)
    expect([it.changes(), it.finder.sources[0]?.counts]).toMatchObject([
      2,
      { found: 2, lost: 1, errors: 0 },
    ])
    it.answers[0] = new Error('it answered 500')
    await it.env.advance(300_000)
    expect(it.urls()).toEqual(['ws://a:1'])
    expect(it.changes()).toBe(2)
    expect(it.finder.sources[0]?.counts.errors).toBeGreaterThan(5)
    expect(it.logged).toEqual([
      'source 0 is failing, so its last list stays in use: it answered 500',
    ])
  })

  it('backs off from a failing source, but polls sooner while the node has no peers', async () => {
    const it = finding(new Error('away'), [cluster('a')])
    it.finder.start()
    await it.env.advance(600_000)
    expect(it.asked[0]).toBeGreaterThan(18)
    expect(it.asked[0]).toBeLessThan(30)
    expect(it.asked[1]).toBe(21)
    it.alone(true)
    await it.env.advance(60_000)
    expect(it.asked[1]).toBeGreaterThan(35)
    it.finder.stop()
    expect(it.env.pendingTimers).toBe(0)
  })

  it('uses the valid part of an answer, and reports what is wrong with the rest', async () => {
    const it = finding({
      clusters: [cluster('a'), cluster('odd', 'http://odd')],
      omitted: ['clusters[2] is not an object'],
    })
    it.finder.start()
    await it.env.advance(120_000)
    expect(it.urls()).toEqual(['ws://a:1'])
    expect(it.logged).toEqual(['source 0: 2 entries were left out: clusters[2] is not an object'])
    expect(it.finder.sources[0]?.trouble).toMatchObject({ isPartial: true })
    it.answers[0] = [cluster('a')]
    await it.env.advance(60_000)
    expect(it.finder.sources[0]?.trouble).toBeUndefined()
  })

  it('gives each node its own order', async () => {
    const it = finding(Array.from({ length: 20 }, (_, index) => cluster(`c${index}`)))
    it.finder.start()
    await it.env.advance(0)
    const firsts = new Set(
      Array.from(
        { length: 10 },
        (_, index) => foundUrls(it.finder.sources, `ws://n${index}`, () => true)[0],
      ),
    )
    expect(firsts.size).toBeGreaterThan(3)
  })
})
