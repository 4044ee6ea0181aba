import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/index.ts'
import { diagnose } from '../../../src/observe/diagnosis/index.ts'
import { startMonitored } from '../../support/monitored-node.ts'

it('reports the third call for which a token has never had the right', async () => {
  const { node, stop } = await startMonitored({
    authTokens: { shop: 's-81f3' },
    tokenRights: { shop: { call: ['shop.*'] } },
  })
  onTestFinished(stop)
  node.register('quote', () => 1)
  const client = await connect({ url: node.url, authToken: 's-81f3' })
  onTestFinished(() => client.close())
  async function findingsAfterCall() {
    await expect(client.call('quote')).rejects.toThrow('may not call')
    return diagnose([node.diagnosis()]).filter(({ subject }) => subject === 'quote')
  }
  expect([await findingsAfterCall(), await findingsAfterCall()]).toEqual([[], []])
  expect(await findingsAfterCall()).toMatchObject([
    {
      severity: 'info',
      evidence: [expect.stringContaining('token_rights.shop'), `${node.url}: called by shop`],
      remedy: expect.stringContaining(`token_rights of ${node.url}`),
    },
  ])
})
