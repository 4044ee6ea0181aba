/**
 * Follows one fault from its first symptom to its resolution, with the nodes and tools that an
 * operator would run. The simulator runs all kinds of faults through the same rules
 * (test/cluster/fabric/doctor.test.ts), and the long tests in this folder do so with real
 * processes.
 */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { connect } from '../../../src/client-node.ts'
import { endLeftovers } from '../../support/run-mpreg.ts'
import { eventually, prove } from './fault.ts'
import { createOperatorFabric, type OperatorFabric } from './operator-fabric.ts'

let fabric: OperatorFabric

beforeAll(async () => {
  fabric = await createOperatorFabric(undefined, ['front', 'till', 'lab'])
})

afterAll(async () => {
  endLeftovers()
  await fabric?.close()
})

it('mpreg doctor reports a version constraint that no node satisfies, until one does', async ({
  annotate,
}) => {
  await using client = await connect(fabric.node('front').url)
  const ask = () => client.callWith({ versionConstraint: '>=2.0.0' }, 'at.gamma')
  let asking: NodeJS.Timeout
  const found = await prove(fabric, {
    async inject() {
      const now = performance.now()
      // A single call would be dismissed as a typo, and the problem counts as resolved once the
      // calls stop.
      const answers = await Promise.allSettled([ask(), ask(), ask()])
      expect(answers.map(({ status }) => status)).toEqual(['rejected', 'rejected', 'rejected'])
      asking = setInterval(() => void ask().catch(() => {}), 500)
      return now
    },
    async undo() {
      clearInterval(asking)
      await fabric.restart('lab', { offer: { version: '2.1.0' } })
    },
    ask: 'till',
    code: 'version_unsatisfied',
    node: 'front',
    subject: 'at.gamma',
    remedy: /register one that satisfies the constraint/,
  })
  await annotate(found)
  await eventually(
    () => ask().catch(() => undefined),
    (answer) => answer === 'gamma',
  )
})
