/**
 * Checks that adding a function or subscription is as cheap on a node that has many as on a node
 * that has few. The tests compare CPU time, not elapsed time.
 */
import { setTimeout } from 'node:timers/promises'
import { beforeAll, describe, expect, it } from 'vitest'
import { createNode, type Node } from '../../../src/node/app/index.ts'

const FEW = 1000
const MANY = 16_000
const TIMES = 9
/**
 * The allowance for a garbage collection. Scanning all existing entries would take several times as
 * long.
 */
const SLACK_MS = 15

type Add = (node: Node, index: number) => unknown

interface Costs {
  /** The time to add the initial entries and start the node. */
  readonly startMs: number
  /** The median time to add one more entry, in its own event loop turn. */
  readonly oneMoreMs: number
}

const addFunction: Add = (node, index) => node.register(`many.f${index}`, () => index)
const addSubscription: Add = (node, index) => node.subscribe([`many.t${index}`], () => {})

describe('existing entries of a node do not slow down additions', () => {
  let functions: Readonly<Record<'few' | 'twiceAsMany' | 'many', Costs>>
  beforeAll(async () => {
    functions = {
      few: await measure(FEW, addFunction),
      twiceAsMany: await measure(2 * FEW, addFunction),
      many: await measure(MANY, addFunction),
    }
  })

  it('one more function costs the same with 1,000 and with 16,000 registered', () => {
    const { few, many } = functions
    expect(many.oneMoreMs).toBeLessThan(3 * few.oneMoreMs + SLACK_MS)
  })

  it('one more subscription costs the same with 1,000 and with 16,000 registered', async () => {
    const few = await measure(FEW, addSubscription)
    const many = await measure(MANY, addSubscription)
    expect(many.oneMoreMs).toBeLessThan(3 * few.oneMoreMs + SLACK_MS)
  })

  it('functions registered before the start cost time in proportion to their number', () => {
    const { many, twiceAsMany } = functions
    expect(many.startMs).toBeLessThan(8 * 2 * twiceAsMany.startMs)
  })
})

async function measure(count: number, add: Add): Promise<Costs> {
  const node = await createNode({ monitoringEnabled: false, logLevel: 'ERROR' })
  try {
    const before = usedMs()
    for (let i = 0; i < count; i++) add(node, i)
    await node.start()
    const startMs = usedMs() - before
    const costs: number[] = []
    for (let i = 0; i < TIMES; i++) {
      const from = usedMs()
      add(node, count + i)
      // This timer fires after the timer of the same length with which the node ends its turn.
      await setTimeout(1)
      costs.push(usedMs() - from)
    }
    return { startMs, oneMoreMs: costs.sort((a, b) => a - b)[TIMES >> 1] as number }
  } finally {
    await node.stop()
  }
}

function usedMs(): number {
  const { system, user } = process.cpuUsage()
  return (system + user) / 1000
}
