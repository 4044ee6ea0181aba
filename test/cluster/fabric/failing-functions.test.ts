/**
 * Tests, in virtual time, how a failing function appears to the node that runs it and to the node
 * that receives the call.
 */
import { expect, it, onTestFinished } from 'vitest'
import { connectWith } from '../../../src/client.ts'
import { createFabric } from '../../../src/tools/sim/index.ts'

async function calledFabric(run: () => unknown) {
  const fabric = await createFabric(
    { connect: connectWith },
    { nodes: 2, seed: 1, monitored: true },
  )
  onTestFinished(() => fabric.close())
  fabric.register(1, 'pay', run)
  await fabric.until(() => fabric.converged(), 20_000, 500)
  await fabric.advance(2_000)
  const client = await fabric.client(0)
  /** Makes one call per second. */
  const call = async (times: number) => {
    for (let time = 0; time < times; time++) {
      client.call('pay').catch(() => {})
      await fabric.advance(1_000)
    }
  }
  const problems = () => fabric.problems(0).map(({ code, summary }) => `${code}: ${summary}`)
  return { fabric, call, problems }
}

it('a function that throws on another node is reported with its error, and the problem clears soon after it works again', async () => {
  let isWell = false
  const { call, fabric, problems } = await calledFabric(() => {
    if (!isWell) throw new Error('the database is down')
  })
  await call(30)
  expect(problems()).toEqual([
    expect.stringMatching(
      /^function_failing: Function 'pay' on node ws:\/\/n1:7000 fails (\d+) of \1 calls: Error: the database is down\.$/,
    ),
  ])
  expect(fabric.node(0).diagnosis().failures).toEqual([])
  isWell = true
  await call(25)
  expect(problems()).toEqual([])
})

it('a hanging function is attributed to the node that runs it', async () => {
  const { call, fabric } = await calledFabric(() => new Promise(() => {}))
  await call(40)
  const hanging = (index: number) =>
    fabric
      .node(index)
      .diagnosis()
      .refusals.filter(({ kind }) => kind === 'timeout')
      .map(({ reason, subject }) => `${subject} ${reason}`)
  expect([hanging(0), hanging(1)]).toEqual([[], ['pay expired']])
})
