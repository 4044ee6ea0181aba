import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it, onTestFinished } from 'vitest'
import { connect, type SettingsInput } from '../../../src/index.ts'
import { bridgedTo } from '../../../src/tools/testing/index.ts'
import { addQueue } from '../../support/add-queue.ts'
import {
  failJobs,
  jobBrowserTests,
  OPERATOR,
  READER,
  SECRET,
  startManaged,
  WAIT,
} from './job-browser.ts'

const folder = mkdtempSync(join(tmpdir(), 'mpreg-job-browser-'))
afterAll(() => rmSync(folder, { recursive: true }))

describe('the job browser with SQLite', { shuffle: false }, () => {
  jobBrowserTests((name) => ({
    persistenceConfig: { mode: 'sqlite', dataDir: join(folder, name) },
  }))
})

async function start(name: string, settings: SettingsInput) {
  const started = await startManaged(name, { enableDefaultQueue: true, ...settings })
  onTestFinished(() => started.stop())
  const headers = { Authorization: `Bearer ${OPERATOR}` }
  const get = async (path: string) => (await started.json(`/mgmt/v1${path}`, { headers })).body
  return { ...started, get }
}

it('shows a queue that was declared after the start of a node without queues', async () => {
  const ada = await start('ada', { enableDefaultQueue: undefined })
  await ada.node.declareQueue('pages')
  expect((await ada.get('/queues/shop/pages')).queue).toMatchObject({ name: 'pages' })
  expect((await ada.get('/catalog?type=queues')).queues).toMatchObject([{ name: 'pages' }])
})

it("withholds data if the queue's node has no mgmt_enabled, and names that node", async () => {
  const ada = await start('ada', { mgmtEnabled: false })
  const bob = await start('bob', { peers: [ada.node.url] })
  await using client = await connect(ada.node.url)
  await failJobs(client, 'pages')
  const job = async () => (await bob.get('/queues/shop/pages/jobs/slow-1')).job
  await expect.poll(async () => (await job())?.withheld, WAIT).toMatch(/node ada .*mgmt_enabled/)
  expect(JSON.stringify(await job())).not.toContain(SECRET)
})

describe('mgmt_show_progress', () => {
  const SETTINGS = {
    it: { mgmtEnabled: false, mgmtShowProgress: true },
    mgmt_enabled: { mgmtEnabled: true },
    neither: { mgmtEnabled: false },
  }

  it.each([
    ['it', 'it', true],
    ['it', 'mgmt_enabled', true],
    ['mgmt_enabled', 'it', true],
    ['it', 'neither', false],
    ['neither', 'it', false],
  ] as const)(
    "shows at most progress, and only to operators, if the queue's node has %s and the asked one %s",
    async (ofQueue, ofAsked, isShown) => {
      const ada = await start('ada', SETTINGS[ofQueue])
      const bob = await start('bob', { ...SETTINGS[ofAsked], peers: [ada.node.url] })
      await using client = await connect(ada.node.url)
      await failJobs(client, 'pages')
      const path = '/queues/shop/pages/jobs/slow-1'
      await expect.poll(async () => (await bob.get(path)).job, WAIT).toBeDefined()
      const { job } = await bob.get(path)
      expect(String(job.progress).includes('page')).toBe(isShown)
      expect(job.withheld.includes('progress')).toBe(!isShown)
      expect(job.withheld.includes('mgmt_show_progress')).toBe(ofAsked === 'neither')
      expect(JSON.stringify(job)).not.toContain(SECRET)
      for (const headers of [{ Authorization: `Bearer ${READER}` }, {}])
        expect((await bob.json(`/mgmt/v1${path}`, { headers })).body.job.progress).toEqual([])
    },
  )
})

it('shows the jobs of another cluster as far as that cluster allows', async () => {
  const settings = bridgedTo('eu', ['us'])
  const securityPolicy = {
    blockedFunctionsCrossFederation: ['queue_job_details', 'queue_job_cancel', 'queue_erase'],
  }
  const federationConfig = { ...settings.federationConfig, securityPolicy }
  const ada = await start('ada', { ...settings, federationConfig })
  const bob = await start('bob', { ...bridgedTo('us', ['eu']), peers: [ada.node.url] })
  await using client = await connect(ada.node.url)
  await failJobs(client, 'pages')
  await expect.poll(async () => (await bob.get('/queues/eu/pages/jobs')).jobs, WAIT).toHaveLength(5)
  expect((await bob.get('/queues/eu/pages/jobs/done')).error).toMatchObject({
    code: 'forbidden',
    message: expect.stringContaining('does not let cluster us call queue_job_details'),
  })
  const order = { method: 'POST', headers: { Authorization: `Bearer ${OPERATOR}` }, body: '{}' }
  const cancel = async () => (await bob.json('/mgmt/v1/tags/eu%2Fa=b/cancel', order)).body.error
  await expect.poll(async () => (await cancel()).message, WAIT).toContain('do no queue_job_cancel')
  const { body } = await bob.json('/mgmt/v1/tags/eu%2Fa=b/erase', {
    ...order,
    body: '{"confirm":"a=b"}',
  })
  expect(JSON.stringify(body)).toContain('do no queue_erase')
})

it('retries more jobs than one page of the search holds', async () => {
  const ada = await start('ada', {})
  await ada.node.declareQueue('pages')
  const cancel = async (page: number) => (await ada.node.submit('pages', page)).cancel()
  await Promise.all(Array.from({ length: 2_100 }, (_, page) => cancel(page)))
  await ada.json('/mgmt/v1/queue/pages/job-retry', {
    method: 'POST',
    headers: { Authorization: `Bearer ${OPERATOR}` },
    body: JSON.stringify({ state: 'cancelled' }),
  })
  const waiting = () => ada.node.queues?.get('pages')?.statistics().current_queue_size
  await expect.poll(waiting, WAIT).toBe(2_100)
})

it('pages through separate queues of one name as through one list', async () => {
  const ada = await start('ada', {})
  const bob = await start('bob', { peers: [ada.node.url] })
  for (const { node } of [ada, bob]) await addQueue(node, 'apart')
  const ids = ['a1', 'a2', 'b3', 'a4', 'b5', 'b6', 'b7']
  for (const messageId of ids)
    await (messageId.startsWith('a') ? ada : bob).node.submit('apart', 0, { messageId })
  const all = async () => (await ada.get('/queues/shop/apart/jobs')).jobs
  await expect.poll(all, WAIT).toHaveLength(ids.length)
  const paged: object[] = []
  for (let cursor: string | null = ''; cursor !== null;) {
    const { jobs, page } = await bob.get(`/queues/shop/apart/jobs?limit=2&cursor=${cursor}`)
    paged.push(...jobs)
    cursor = page.next_cursor
  }
  expect(paged).toEqual(await all())
  expect((await bob.get('/queues/shop/apart/jobs/a4')).job.state).toBe('waiting')
})
