import { describe, expect, it } from 'vitest'
import { DeliveryShares } from './delivery-shares.ts'

const QUEUE = 7

interface Replica {
  /** The messages that it sends in each step of 10 ms. */
  readonly sends: number
  readonly consumes: boolean
  readonly isSilent?: boolean
}

/** Returns what each replica has handled, and how much was kept. The others go round. */
function simulate(replicas: readonly Replica[]) {
  let nowMs = 0
  const owners = replicas.map((_, at) => `${at}`)
  const nodes = replicas.map(({ consumes, isSilent }, at) => {
    const shares: DeliveryShares = new DeliveryShares(
      (report) => {
        for (const other of nodes) if (other !== shares && !isSilent) other.receive(`${at}`, report)
      },
      () => nowMs,
    )
    shares.awaitedQueues = () => (consumes ? [QUEUE] : [])
    return shares
  })
  const consumers = [...replicas.keys()].filter((at) => replicas[at]?.consumes)
  const handled = replicas.map(() => 0)
  let [turn, kept, total] = [0, 0, 0]
  for (; nowMs < 20_000; nowMs += 10)
    for (const [at, { consumes, sends }] of replicas.entries()) {
      if (sends === 0) continue
      const isKept = consumes && nodes[at]?.mayKeep(QUEUE, owners.toSpliced(at, 1))
      const taker = isKept ? at : (consumers[turn++ % consumers.length] as number)
      nodes[taker]?.delivered(QUEUE, sends)
      handled[taker] = (handled[taker] ?? 0) + sends
      kept += isKept ? sends : 0
      total += sends
    }
  return { kept: kept / total, shares: handled.map((count) => count / total) }
}

const BUSY = { sends: 8, consumes: true }
const IDLE = { sends: 0, consumes: true }

describe('delivery on insert among replicas', () => {
  it.each([1, 8, 64])('leaves two idle replicas a fifth each, with batches of %i', (sends) => {
    const { shares } = simulate([{ sends, consumes: true }, IDLE, IDLE])
    expect(Math.min(...shares)).toBeGreaterThan(0.2)
  })

  it('is used throughout by replicas that all send', () => {
    expect(simulate([BUSY, BUSY, BUSY]).kept).toBeGreaterThan(0.99)
  })

  it('is used throughout if no other replica has a consumer', () => {
    expect(simulate([BUSY, { sends: 0, consumes: false }]).kept).toBeGreaterThan(0.99)
  })

  it('is not used under load beside a replica that reports nothing', () => {
    expect(simulate([BUSY, { ...IDLE, isSilent: true }]).kept).toBeLessThan(0.01)
  })

  it('is used on an idle queue, whatever the others report', () => {
    let nowMs = 0
    const shares = new DeliveryShares(
      () => expect.unreachable(),
      () => nowMs,
    )
    for (; nowMs < 60_000; nowMs += 1_000) {
      expect(shares.mayKeep(QUEUE, ['silent'])).toBe(true)
      shares.delivered(QUEUE, 1)
    }
  })
})
