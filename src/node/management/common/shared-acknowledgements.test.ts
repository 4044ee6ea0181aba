import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import type { FunctionEntry } from '../../../core/wire/index.ts'
import { createAsking } from '../../host/index.ts'
import {
  type AcknowledgementAnswers,
  createSharedAcknowledgements,
} from './shared-acknowledgements.ts'

const MANY = 64

/** A node among others that all see its problem. */
function createNode(answerOf: (name: unknown) => string) {
  const env = createVirtualEnv({ seed: 1 })
  const { clock, random } = env
  const others = Array.from({ length: MANY }, (_, index) => `node-${index}`)
  const asked: string[] = []
  const acknowledged: string[] = []
  const asking = createAsking<AcknowledgementAnswers>({
    ...{ clock, random, clusterId: 'oak' },
    catalog: { functionsNamed: () => others.map((node_id) => ({ node_id }) as FunctionEntry) },
    async callNode({ node_id: id }, { args: [name] = [] }) {
      asked.push(id)
      return answerOf(name)
    },
  })
  const problem = { id: 'clock_skewed-1-1' } as never
  const problems = {
    withdraw: () => problem,
    acknowledge(_id: string, by: string) {
      acknowledged.push(by)
      return problem
    },
    find: () => problem,
    judge: undefined,
    witnessesOf: () => others,
    forgetfulWitnesses: () => [],
  }
  return {
    ...createSharedAcknowledgements({ env, nodeId: 'self', name: 'self', problems, asking }),
    asked,
    others,
    acknowledged,
  }
}

describe('who has acknowledged a problem', () => {
  it('is sent to every node that sees it', () => {
    const { acknowledge, asked, others } = createNode(() => 'null')
    acknowledge('clock_skewed-1-1', { actor: 'ada', address: '10.0.0.1' })
    expect(asked).toEqual(others)
  })

  it('is a name, whatever another node answers', async () => {
    for (const [answer, names] of [
      ['"ada"', []],
      ['{"by":"ada","note":7}', ['ada']],
      ['{"by":7}', []],
      ['{}', []],
      ['null', []],
    ] as const) {
      const { acknowledged, answers } = createNode(() => answer)
      await answers.hearAcknowledged({ from: 'node-1', id: 'clock_skewed-1-1', at: 1 })
      expect(acknowledged).toEqual(names)
    }
  })
})
