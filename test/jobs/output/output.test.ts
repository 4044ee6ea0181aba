import { afterAll, beforeAll, describe } from 'vitest'
import type { Node } from '../../../src/index.ts'
import { startPair, stopAll } from '../queue/job-nodes.ts'
import { outputPromises } from './promises.ts'

describe('output in memory', () => {
  let nodes: [Node, Node]
  beforeAll(async () => {
    nodes = await startPair(() => ({}))
  })
  afterAll(() => stopAll(nodes))
  outputPromises(() => nodes)
})
