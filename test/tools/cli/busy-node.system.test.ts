import { expect, it, onTestFinished } from 'vitest'
import { mpreg } from '../../support/run-mpreg.ts'
import { startFakeMonitoring } from './fake-monitoring.ts'

it('the doctor advises a longer timeout for a node that only lists its problems in time', async () => {
  const service = await startFakeMonitoring({
    '/diagnosis': () => {},
    '/mgmt/v1/problems': {
      body: { health: { status: 'healthy', nodes_pending: 0 }, problems: [] },
    },
  })
  onTestFinished(() => service.close())
  const { stderr } = await mpreg(['doctor', '--timeout', '3', '--url', service.url])
  expect(stderr).not.toContain('No node has answered')
  expect(stderr).toContain('a longer --timeout')
})
