/** The id on a failed call's error finds that call's trace and log lines, and nothing else. */

import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { sampled } from '../../support/sampled.ts'
import { type Plan, plans, startTracedFabric } from './traced-fabric.ts'

const namesIn = (plan: Plan): string[] => [`f${plan.node}`, ...plan.children.flatMap(namesIn)]

it.each([{ clusters: 1 }, { clusters: 2 }] as const)(
  'finds each of many concurrent calls from any node: %o',
  async (options) => {
    const { call, fabric, logged, trace } = await startTracedFabric({ nodes: 4, ...options })
    let [failures, tags] = [0, 0]
    const property = fc.property(
      fc.array(plans(4), { minLength: 2, maxLength: 5 }),
      fc.nat(3),
      fc.nat(3),
      async (drawn, entry, asked) => {
        const tagged = drawn.map((plan) => ({ plan, tag: `t${tags++}` }))
        const errors = await fabric.settle(
          Promise.all(tagged.map(({ plan, tag }) => call(entry, plan, tag))),
        )
        for (const [at, { plan, tag }] of tagged.entries()) {
          const traceId = errors[at]?.traceId
          expect(traceId).toMatch(/^[\da-f]{32}$/)
          failures++
          const whole = await trace(asked, traceId as string)
          expect(whole.trace_id).toBe(traceId)
          expect(whole.spans.map(({ name }) => name)).toEqual(namesIn(plan))
          expect(whole.spans.map(({ node_name }) => `f${node_name.slice(1)}`)).toEqual(
            namesIn(plan),
          )
          expect(whole.work).toMatchObject({ name: `f${plan.node}`, outcome: 'failed' })
          expect(whole.spans[0]?.error).toContain(`${tag} failed`)

          // The application's records have the id on every node, whatever its cluster.
          const own = logged.filter((record) => record.trace_id === traceId)
          expect(own.map((record) => `${record.tag} ${record.node}`)).toEqual(
            namesIn(plan).map((name) => `${tag} n${name.slice(1)}`),
          )
          const ids = new Set(whole.lines.map((line) => line.trace_id))
          const isHere = (index: number) => options.clusters === 1 || index % 2 === asked % 2
          if (isHere(entry)) expect([...ids]).toEqual([traceId])
          else
            expect(whole.missing).toContainEqual(
              expect.objectContaining({ reason: 'other_cluster' }),
            )
          expect(JSON.stringify(whole.lines).match(/\bt\d+\b/g) ?? []).not.toContainEqual(
            expect.not.stringMatching(`^${tag}$`),
          )

          for (const id of [whole.spans.at(-1)?.id as string, whole.trace_id.slice(0, 8)])
            expect((await trace(asked, id)).spans).toEqual(whole.spans)
        }
      },
    )
    await fc.assert(property, { numRuns: sampled(8) })
    expect(failures).toBeGreaterThanOrEqual(2 * sampled(8))
  },
)
