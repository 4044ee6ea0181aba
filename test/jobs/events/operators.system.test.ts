/** Operators see what events do, through a node that does not have the queues. */
import { Value } from 'typebox/value'
import { expect, it, onTestFinished } from 'vitest'
import { managementAnswers } from '../../../src/core/wire/index.ts'
import { pageFolder } from '../../../src/node/management/common/page-folder.ts'
import { unnamed, visit } from '../../observe/dashboard/visitor.ts'
import { OPERATOR, SECRET, startManaged, WAIT } from '../../observe/monitoring/job-browser.ts'
import { skipBrowser, startChromium } from '../../support/chromium.ts'
import { connectAgent } from '../../support/mcp-client.ts'
import { mpreg } from '../../support/run-mpreg.ts'

async function setUp(development: boolean) {
  // In development, a node would otherwise keep its events for the next run of this test.
  const { node, stop } = await startManaged('ada', {
    development,
    persistenceConfig: { mode: 'memory' },
  })
  onTestFinished(stop)
  const bob = await startManaged('bob', { enableDefaultQueue: false, peers: [node.url] })
  onTestFinished(() => bob.stop())
  const event = 'shop/paid'
  node.workflow('ship', () => {}, { on: event })
  node.workflow('thank', () => {}, { on: { event, where: { plan: 'pro' } } })
  node.workflow('digest', () => {}, { on: { event, batch: { max: 9, maxMs: 3_600_000 } } })
  for (const name of [event, 'shop/payd'])
    await (await node.events.send(name, { plan: SECRET }, { id: 'e1' })).effects()
  const report = async () => (await bob.json('/mgmt/v1/workflow-events')).body
  await expect.poll(async () => (await report()).recent, WAIT).toHaveLength(2)
  const env = { MPREG_MONITORING_URL: bob.url, MPREG_MONITORING_TOKEN: OPERATOR }
  return { bob, env, node, report }
}

it('explains events without their data, and sends no test event in production', async () => {
  const { env, report } = await setUp(false)
  expect([...Value.Errors(managementAnswers['/workflow-events'], await report())]).toEqual([])
  expect(JSON.stringify(await report())).not.toContain(SECRET)
  const { stdout } = await mpreg(['event', 'list'], env)
  for (const text of ['did you mean shop/paid?', 'ship: started', "thank: the field 'plan'"])
    expect(stdout).toContain(text)
  const agent = await connectAgent([], env)
  onTestFinished(() => agent.client.close())
  const { data } = await agent.call('events', { name: 'shop/paid', id: 'e1' })
  expect(data.answer.recent[0].effects).toHaveLength(3)
  expect((await mpreg(['event', 'send', 'shop/paid'], env)).stderr).toContain('development')
})

it('sends a test event in development', async () => {
  const { env, node } = await setUp(true)
  expect(await mpreg(['event', 'send', 'shop/paid', '{"plan":"pro"}'], env)).toMatchObject({
    code: 0,
  })
  await expect
    .poll(async () => (await node.workflows.list({ workflow: 'thank' })).runs, WAIT)
    .toHaveLength(1)
})

it.skipIf(skipBrowser)(
  'leads from an event to its run in the dashboard',
  async () => {
    const [browser] = await Promise.all([startChromium(), pageFolder()])
    onTestFinished(() => browser.close())
    const { bob } = await setUp(false)
    const { complaints, page } = await visit(browser, `${bob.url}/ui/events`)
    await page.getByText('No workflow had a trigger for it.').waitFor()
    expect(await unnamed(page)).toEqual([])
    await page.getByText('ship: started').getByRole('link').click()
    await page.getByText('completed').first().waitFor()
    expect(complaints).toEqual([])
  },
  180_000,
)
