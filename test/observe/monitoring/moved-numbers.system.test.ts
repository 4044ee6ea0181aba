import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { definitions } from '../../../src/node/host/systems/definitions.ts'
import { metricSections } from '../../../src/observe/http-api/prometheus/catalogue.ts'
import { CACHE_EVENTS } from './cache-events.ts'
import { declaredNumbers } from './number-declared.ts'
import { createScene, NUMBER_EVENTS, type NumberEvent } from './number-events.ts'
import { CONSTANT, ELSEWHERE, NOT_ALWAYS_THERE, RARE_EVENTS } from './number-exceptions.ts'
import { type Numbers, numbersOf } from './number-leaves.ts'
import { MOVED_BY } from './number-sources.ts'
import { pathsOf, unmovedAfter, untilSeen } from './number-watch.ts'
import { QUEUE_EVENTS } from './queue-sources.ts'

const SCENE_MS = 600_000
/**
 * The number of events between two reads of all metrics. Such a read takes as long as most events.
 */
const ALL_EVERY = 4

const declared = declaredNumbers([
  ...metricSections,
  ...definitions.flatMap(({ metrics = [] }) => metrics),
])

describe('the metrics of a node', () => {
  it('each change when the event that they measure occurs, and each has such an event', {
    timeout: SCENE_MS,
  }, async () => {
    const scene = await createScene()
    const constant = new Map<string, string>()
    const changed = new Set<string>()
    const seen = new Set<string>()
    const known = new Set(
      [
        ...Object.values(MOVED_BY),
        ...Object.values(CONSTANT),
        ELSEWHERE.flatMap(({ names }) => names),
      ].flat(),
    )
    const unseen = () => [...known].filter((name) => !seen.has(name)).sort()
    const unmoved: Partial<Record<NumberEvent, readonly string[]>> = {}

    async function look(paths?: ReadonlySet<string>): Promise<Numbers> {
      const numbers = await numbersOf(scene.node, scene.questions, paths)
      for (const [name, values] of numbers) {
        seen.add(name)
        if ((constant.get(name) ?? String(values)) !== String(values)) changed.add(name)
        constant.set(name, String(values))
      }
      return numbers
    }

    /**
     * A node derives these values from response times and from its problems, so they may have
     * changed before the event.
     */
    const wasConcludedBefore = (name: string) =>
      (/health_status|degraded_connections/.test(name) && changed.has(name)) ||
      (/critical_clusters|cluster_counts\.critical/.test(name) && changed.has(name)) ||
      (name.includes('_bottlenecks[]') && seen.has(name))

    try {
      const timestamps = [...(await look()).keys()].filter(isTimestamp)
      for (const [index, event] of NUMBER_EVENTS.entries()) {
        const due = [...(MOVED_BY[event] ?? []), ...(event === 'time passes' ? timestamps : [])]
        const metrics = declared.filter((number) => number.event === event)
        const before = await look(pathsOf(due, metrics))
        await scene.events[event]()
        const awaited = due.filter((name) => !wasConcludedBefore(name))
        const unmovedNow = await unmovedAfter(before, awaited, metrics, look)
        const left = unmovedNow.filter((name) => !wasConcludedBefore(name))
        if (left.length > 0) unmoved[event] = left
        // Reading all metrics finds those that no test expects.
        if (index % ALL_EVERY === ALL_EVERY - 1) await look()
      }
      await look()
      // Some metrics appear only after a link has been measured several times.
      await untilSeen(unseen, look)
    } finally {
      await scene.stop()
    }

    expect(unmoved).toEqual({})
    const isPossible = (name: string) =>
      known.has(name) ||
      NOT_ALWAYS_THERE.includes(name) ||
      declared.some(({ matches }) => matches(name))
    expect([...seen].filter((name) => !isPossible(name) && !isTimestamp(name)).sort()).toEqual([])
    expect(unseen()).toEqual([])
    expect(
      Object.values(CONSTANT)
        .flat()
        .filter((name) => changed.has(name)),
    ).toEqual([])
    const still = declared.filter(
      ({ event }) => event === 'nothing' || QUEUE_EVENTS.includes(event),
    )
    expect([...changed].filter((name) => still.some(({ matches }) => matches(name)))).toEqual([])
  })

  it('are changed only by events that some test triggers', () => {
    const known = new Set<string>([
      'nothing',
      ...NUMBER_EVENTS,
      ...QUEUE_EVENTS,
      ...CACHE_EVENTS,
      ...Object.keys(RARE_EVENTS),
    ])
    expect(declared.map(({ event }) => event).filter((event) => !known.has(event))).toEqual([])
  })

  it.each(Object.entries(RARE_EVENTS))(
    '%s is triggered by a separate test',
    (_event, { file, text }) => {
      expect(readFileSync(join(import.meta.dirname, '../../..', file), 'utf8')).toContain(text)
    },
  )

  it.each(ELSEWHERE)('$names are covered in $file', ({ file, text }) => {
    const isThere = readFileSync(join(import.meta.dirname, '../../..', file), 'utf8').includes(text)
    expect(isThere, text).toBe(true)
  })
})

/** Every response ends with a timestamp that says when it was produced. */
function isTimestamp(name: string): boolean {
  return name.endsWith(' timestamp')
}
