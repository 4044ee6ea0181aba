/** Tests, in virtual time, where the calls of a function are counted. */
import { expect, it } from 'vitest'
import { measuredFabric } from '../../support/measured-fabric.ts'

it('records a forwarded call on the entry node only if the other node measures nothing', async () => {
  using measured = await measuredFabric(3, (index) => ({ monitoringEnabled: index !== 2 }))
  const { fabric, rowsOf } = measured
  fabric.register(1, 'measured', () => 1)
  fabric.register(2, 'unmeasured', (n: number) => {
    if (n === 0) throw new Error('no stock')
  })
  await fabric.advance(2_000)
  for (let n = 0; n < 4; n++) {
    await fabric.call(0, 'measured')
    await fabric.call(0, 'unmeasured', n).catch(() => {})
  }
  expect(await rowsOf('measured', 'node')).toMatchObject([{ node: 'n1', count: 4 }])
  expect(await rowsOf('unmeasured', 'node')).toMatchObject([
    { node: 'n0', operation: 'forward', count: 4, failures: 1 },
  ])
})
