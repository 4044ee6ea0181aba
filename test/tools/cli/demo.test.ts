import { afterAll, describe, expect, it } from 'vitest'
import { endLeftovers, mpreg } from '../../support/run-mpreg.ts'

afterAll(endLeftovers)

describe('mpreg demo', () => {
  it.each([
    ['tier1', 'rpc'],
    ['tier1', 'commands'],
    ['tier1', 'pubsub'],
    ['tier1', 'queue'],
    ['tier1', 'cache'],
    ['tier1', 'dns'],
    ['tier1', 'proposals'],
    ['tier1', 'ledger'],
    ['tier1', 'federation'],
    ['tier1', 'monitoring'],
    ['tier2'],
    ['tier3'],
  ])('shows and checks %s %s', async (...words) => {
    const { code, stderr, stdout } = await mpreg([
      'demo',
      ...words.filter((word) => word !== undefined),
    ])
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
    expect(stdout).toMatch(/ -> /)
  })

  it('lists the available systems when given an unknown one', async () => {
    const { code, stderr } = await mpreg(['demo', 'tier1', 'queues'])
    expect({ code, stderr }).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('Allowed choices are rpc,'),
    })
  })
})
