/**
 * Follows the tutorial with `mpreg init --serverless` and the real Next.js, which it downloads. A
 * server stands for one instance of the host's function.
 */
import { SignJWT } from 'jose'
import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/postgres.ts'
import { rentPostgres } from '../../node/storage/rented-postgres.ts'
import { startChromium } from '../../support/chromium.ts'
import { commandsWith, TutorialProject, tutorialFile } from './tutorial-project.ts'

const [BUILD, START] = commandsWith('next start') as [string, string]
const SESSION_SECRET = 'the secret with which this test signs its sessions'
const CRON_SECRET = 'the secret of the scheduler in this test'

it('runs the application of the tutorial without a node, through a freeze and a kill', async () => {
  const project = new TutorialProject()
  onTestFinished(() => project.remove())
  const commands = commandsWith('create-next-app').slice(0, -1)
  await project.setUp(commands.map((line) => line.replace('mpreg init', '$& --serverless')))
  await project.run('npm install jose')
  project.write(tutorialFile('lib/mpreg-login.ts'))
  await using database = await rentPostgres({ poolers: [{ pool_mode: 'transaction' }] })
  const variables = { DATABASE_URL: database.url, SESSION_SECRET, CRON_SECRET }
  expect(await project.run(BUILD, variables)).not.toMatch(/warning|error|⚠|mpreg: /i)

  const onHost = { ...variables, VERCEL_REGION: 'test1' }
  await using first = await project.start(START, onHost)
  const { port, url } = first
  await using browser = await startChromium()
  const page = await browser.newPage()
  page.setDefaultTimeout(180_000)
  const token = new SignJWT({ sub: 'ada' }).setProtectedHeader({ alg: 'HS256' })
  const value = await token.sign(Buffer.from(SESSION_SECRET))
  await page.context().addCookies([{ name: 'session', value, url }])
  async function beginReport() {
    await page.goto(`${url}/report`)
    await page.getByText('Write a report').click()
    await page.getByText(/[1-3] of 5 pages/).waitFor()
  }
  const result = page.getByText('The report has 1500 words.')
  await beginReport()
  await result.waitFor()

  void first.signal('SIGSTOP')
  await page.waitForTimeout(10_000)
  void first.signal('SIGCONT')
  await beginReport()
  await first.signal('SIGKILL')

  await using second = await project.start(START, { ...onHost, PORT: port })
  const work = url + JSON.parse(project.read('vercel.json')).crons[0].path
  expect((await fetch(work)).status).toBe(401)
  const headers = { authorization: `Bearer ${CRON_SECRET}` }
  expect((await fetch(work, { headers })).status).toBe(200)
  await result.waitFor()
  await using client = await connect({ databaseUrl: database.url })
  const { jobs } = await client.jobs.list('workflow.report')
  expect(jobs.map(({ state }) => state)).toEqual(['completed', 'completed'])
  expect(first.output() + second.output()).not.toMatch(/ERROR|WARN|⨯|mpreg: /)
}, 1_800_000)
