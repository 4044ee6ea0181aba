/** Who may erase, and what the audit log says about it. */
import { expect, it, onTestFinished } from 'vitest'
import * as current from '../../../src/index.ts'
import { erase } from '../../../src/jobs/client/erase.ts'
import { startSite } from '../../cluster/users/users-world.ts'
import { OPERATOR, startManaged } from '../../observe/monitoring/job-browser.ts'
import { startNode } from '../../support/nodes.ts'
import { mpreg } from '../../support/run-mpreg.ts'
import { stateOf, WAIT } from './promises.ts'

const tags = { customer: 'c-17' }

it('needs the right queue_erase, and records the name of the token', async () => {
  const { json, node, stop } = await startManaged('ada', {
    authTokens: { worker: 'worker-token', privacy: 'privacy-token' },
    tokenRights: {
      worker: { call: ['queue_receive', 'queue_job_cancel'] },
      privacy: { call: ['queue_erase', 'queue_erase_step'] },
    },
  })
  onTestFinished(stop)
  await node.declareQueue('mails')
  await node.submit('mails', 0, { tags })
  await using worker = await current.connect({ url: node.url, authToken: 'worker-token' })
  await using privacy = await current.connect({ url: node.url, authToken: 'privacy-token' })
  await expect(worker.erase({ tags })).rejects.toMatchObject({ rpcCode: 403 })
  await expect(privacy.call('queue_erase_step', 'mails', 'find', { tags })).rejects.toMatchObject({
    rpcCode: 403,
  })
  await privacy.erase({ tags }, { by: 'request 7' })
  const { body } = await json('/mgmt/v1/audit', {
    headers: { Authorization: `Bearer ${OPERATOR}` },
  })
  expect(body.records[0]).toMatchObject({
    actor: 'privacy (request 7)',
    text: 'the data with the tags customer=c-17 was erased: 1 job',
  })
})

it("is refused to the application's users, whatever their grant says", async () => {
  const { logIn, node } = await startSite()
  await node.declareQueue('mails')
  const job = await node.submit('mails', 0, { tags, user: 'ada' })
  const user = await logIn({ id: 'ada', call: ['#'], submit: ['mails'] })
  for (const target of [{ tags }, { queue: 'mails', id: job.id }])
    await expect(erase(user, target)).rejects.toMatchObject({ rpcCode: 403 })
  expect(await stateOf(job)).toBe('waiting')
})

it('is an action with a preview and a confirmation, also on a node without queues', async () => {
  const ada = await startManaged('ada', { enableDefaultQueue: true })
  const bob = await startManaged('bob', { enableDefaultQueue: false, peers: [ada.node.url] })
  for (const one of [ada, bob]) onTestFinished(() => one.stop())
  const run = async (line: string) => {
    const env = { MPREG_MONITORING_URL: bob.url, MPREG_MONITORING_TOKEN: OPERATOR }
    const { stderr, stdout } = await mpreg(line.split(' '), env)
    return stdout + stderr
  }
  await ada.node.declareQueue('mails')
  const jobs = [
    await ada.node.submit('mails', 0, { tags }),
    await ada.node.submit('mails', 0, { messageId: 'one' }),
  ]
  await expect
    .poll(() => run('act tags erase customer=c-17 --dry-run'), WAIT)
    .toContain('deletes 1 job')
  expect(await run('act tags erase customer=c-17')).toContain('Confirm it with --yes')
  expect(await Promise.all(jobs.map(stateOf))).toEqual(['waiting', 'waiting'])
  expect(await run('act tags erase customer=c-17 --yes')).toContain('was erased: 1 job')
  expect(await run('act queue job-erase mails --input job_id=one --yes')).toContain(
    'job one of mails was erased',
  )
  expect(await Promise.all(jobs.map(stateOf))).toEqual(['unknown', 'unknown'])
  expect((await run('audit list')).match(/was erased: 1 job/g)).toHaveLength(2)
  expect(await run('act queue job-erase mails --input job_id=typo --yes')).toContain(
    'job typo of mails was not found',
  )
})

it('keeps the command waiting until the data is gone, also through a slow cleanup', async () => {
  const { node, stop, url } = await startManaged('ada')
  onTestFinished(stop)
  await node.workflow('order', async (run) => {
    try {
      await run.waitFor('paid')
    } finally {
      await run.waitFor('refunded')
    }
  }).ready
  const run = await node.workflows.start('order', null, { tags })
  await expect.poll(() => stateOf(run), WAIT).toBe('suspended')
  const env = { MPREG_MONITORING_URL: url, MPREG_MONITORING_TOKEN: OPERATOR }
  const { stdout } = await mpreg(['act', 'tags', 'erase', 'customer=c-17', '--yes'], env)
  expect(stdout).toContain('was erased: 1 run; 1 cleanup did not finish')
  expect(await stateOf(run)).toBe('unknown')
})

it('reaches the queues of other nodes from a node without any', async () => {
  const ada = await startNode({ enableDefaultQueue: true })
  const bob = await startNode({ peers: [ada.url] })
  await ada.declareQueue('mails')
  await ada.submit('mails', 0, { tags })
  await expect.poll(() => bob.erase({ tags }), WAIT).toMatchObject({ jobs: 1 })
})
