/**
 * Follows the tutorial with the real Next.js, and then tries the faults of production on its
 * application. It downloads Next.js. The tests run in order, because they build on each other.
 */
import { cpSync, existsSync, globSync, readFileSync, rmSync, statSync } from 'node:fs'
import path from 'node:path'
import { SignJWT } from 'jose'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { createPostgresServer, type PostgresServer } from '../../node/storage/postgres-server.ts'
import { startChromium } from '../../support/chromium.ts'
import { commandsWith, TutorialProject, tutorialFile } from './tutorial-project.ts'

const FIRST_COMMANDS = commandsWith('create-next-app')
const DEV = FIRST_COMMANDS.at(-1) as string
const [BUILD, START] = commandsWith('next start') as [string, string]
const [WORKER] = commandsWith('worker.ts') as [string]
const SESSION_SECRET = 'the secret with which this test signs its sessions'

/** Routes and a page that let the tests look into the server. Each waits for a file to appear. */
const PROBES = {
  'lib/probe.ts': `import { existsSync } from 'node:fs'
import { WorkflowNotFoundError } from 'mpreg'
import { NodeUnavailableError } from 'mpreg/next'
import { mpreg } from './mpreg'

export async function hold(name: string) {
  console.log(name + ' began')
  while (!existsSync(/* turbopackIgnore: true */ process.env.GATES + '/' + name)) await new Promise((done) => setTimeout(done, 50))
  console.log(name + ' finished')
}

export async function probe() {
  try {
    const node = await mpreg.node()
    const error = await node.untyped.workflows.start('none', null).catch((error) => error)
    return node.instanceId + ' ' + (error instanceof WorkflowNotFoundError)
  } catch (error) {
    return (error instanceof NodeUnavailableError ? 'unavailable: ' : 'refused: ') + (error as Error).message
  }
}`,
  'app/probe/page.tsx': `import { connection } from 'next/server'
import { Suspense } from 'react'
import { probe } from '../../lib/probe'
async function Probe() {
  await connection()
  return <p>{await probe()}</p>
}
export default function Page() {
  return <Suspense><Probe /></Suspense>
}`,
  'app/api/probe/route.ts': `import { mpreg } from '../../../lib/mpreg'
import { hold, probe } from '../../../lib/probe'
export const PUT = async () => new Response(await probe())
export async function POST() {
  const node = (await mpreg.node()).untyped
  node.workflow('slow', (run) => run.step('hold', () => hold('job')))
  await node.workflows.start('slow', null, { id: 'slow' })
  process.once('SIGTERM', () => {
    const { exit } = process
    process.exit = (code) => (console.log('Next.js exits'), exit(code))
  })
  await hold('request')
  return new Response((await node.workflows.get('slow', 'slow').status()).state)
}`,
}

let project: TutorialProject
let browser: Browser
let database: PostgresServer
let production: Record<string, string>

beforeAll(async () => {
  project = new TutorialProject()
  await project.setUp(FIRST_COMMANDS.slice(0, -1))
  browser = await startChromium()
  database = await createPostgresServer()
  production = { DATABASE_URL: database.url, SESSION_SECRET, GATES: project.base }
}, 900_000)

afterAll(async () => {
  await browser?.close()
  await database?.dispose()
  project?.remove()
})

function session(): Promise<string> {
  const token = new SignJWT({ sub: 'ada' }).setProtectedHeader({ alg: 'HS256' })
  return token.sign(Buffer.from(SESSION_SECRET))
}

async function openReports(url: string): Promise<Page> {
  const context = await browser.newContext()
  onTestFinished(() => context.close())
  await context.addCookies([{ name: 'session', value: await session(), url }])
  const page = await context.newPage()
  page.setDefaultTimeout(120_000)
  await page.goto(`${url}/report`)
  return page
}

async function writeReport(page: Page, result = 'The report has 1500 words.'): Promise<void> {
  await page.getByText('Write a report').click()
  await page.getByText(/[1-4] of 5 pages/).waitFor()
  await page.getByText(result).waitFor()
}

async function probe(url: string): Promise<string> {
  return (await fetch(`${url}/api/probe`, { method: 'PUT' })).text()
}

async function expectOneNodeAndOneSetOfClasses(url: string): Promise<void> {
  const inRoute = await probe(url)
  expect(inRoute).toMatch(/^\w+ true$/)
  expect(await (await fetch(`${url}/probe`)).text()).toContain(`<p>${inRoute}</p>`)
}

async function build(command = BUILD): Promise<void> {
  rmSync(path.join(project.folder, '.mpreg'), { recursive: true, force: true })
  const output = await project.run(command, production)
  expect(output).not.toMatch(/warning|error|⚠|node started|mpreg: /i)
  expect(existsSync(path.join(project.folder, '.mpreg'))).toBe(false)
}

/** Counts the scripts below a folder that contain the code of a node. */
function copiesIn(folder: string): number {
  const files = globSync('**/*.{js,cjs}', { cwd: folder }).map((name) => path.join(folder, name))
  return files.filter(
    (file) => statSync(file).isFile() && readFileSync(file).includes('a node starts once'),
  ).length
}

describe('the application of the tutorial', { shuffle: false }, () => {
  it('shows live progress after five commands, reloads edits, and survives a restart', async () => {
    expect(FIRST_COMMANDS).toHaveLength(5)
    await using server = await project.start(DEV)
    const page = await openReports(server.url)
    await writeReport(page)

    const files = ['workflows/report.ts', 'workflows/contract.ts']
    const original = Object.fromEntries(files.map((name) => [name, project.read(name)]))
    onTestFinished(() => project.write(original))
    const [report = '', contract = ''] = Object.values(original)
    project.write({
      'workflows/report.ts': report
        .replace('{ pages }', '{ pages, unit }')
        .replace('words.`', '` + unit'),
      'workflows/contract.ts': contract.replace(
        '{ pages:',
        "{ unit: z.string().default('signs'), pages:",
      ),
    })
    await page.reload()
    await writeReport(page, 'The report has 1500 signs')
    expect(server.output().match(/node started/g)).toHaveLength(1)
    expect(server.output()).not.toMatch(/ERROR|⨯/)

    await page.getByText('Write a report').click()
    await page.getByText('1 of 5 pages').waitFor()
    await server.signal('SIGINT')
    await using restarted = await project.start(DEV, { PORT: server.port })
    await restarted.printed(/development is on/)
    await expect
      .poll(() => project.run('npx mpreg workflow list report --state completed --json'))
      .toMatch(/(?:mpreg-user\/developer.*){3}/s)
  })

  it('survives a syntax error at the start, and starts the node after its correction', async () => {
    const original = { 'workflows/report.ts': project.read('workflows/report.ts') }
    onTestFinished(() => project.write(original))
    project.write({ 'workflows/report.ts': `${original['workflows/report.ts']}const = (` })
    await using server = await project.start(DEV)
    await server.printed(/workflows\/report\.ts/)
    await server.printed(/GET \/mpreg\/start 500/)
    project.write(original)
    await server.printed(/node started/)
    await writeReport(await openReports(server.url))
  })

  it('has a test that passes', async () => {
    expect(await project.run(commandsWith('--test')[0] as string)).toMatch(/pass 1\n/)
  })

  it('builds without any configuration, with one node and one set of classes', async () => {
    project.write(PROBES)
    await build()
    await database.start()
    await using server = await project.start(START, production)
    await expectOneNodeAndOneSetOfClasses(server.url)
  })

  it('admits no browser in production before it has a login', async () => {
    await using server = await project.start(START, production)
    expect((await fetch(`${server.url}/mpreg/status/workflow.report/1`)).status).toBe(401)
  })

  it('accepts no work in production without a database', async () => {
    await using server = await project.start(START)
    expect(await probe(server.url)).toMatch(/^refused: .*has no storage/)
    expect((await fetch(server.url)).status).toBe(200)
  })

  it('holds MPREG once as an external package, and renders the hooks on the server', async () => {
    await project.run('npm install jose')
    const { 'next.config.ts': config = '' } = tutorialFile('next.config.ts')
    project.write({
      ...tutorialFile('lib/mpreg-login.ts'),
      'next.config.ts': config.replace('serverExternal', "output: 'standalone', serverExternal"),
    })
    await build()
    expect(copiesIn(path.join(project.folder, '.next/server'))).toBe(0)
    expect(project.read('.next/server/app/report.html')).toContain('Write a report')
  })

  it('serves its pages while its database is down at the start, and then recovers', async () => {
    await database.stop()
    await using server = await project.start(START, production)
    await server.printed(/ECONNREFUSED/)
    expect((await fetch(server.url)).status).toBe(200)
    expect(await probe(server.url)).toMatch(/^unavailable: .*ECONNREFUSED/)
    const refusal = await fetch(`${server.url}/mpreg/status/workflow.report/1`)
    expect([refusal.status, await refusal.text()]).toEqual([503, expect.not.stringMatching(/127/)])
    await database.start()
    await expect.poll(() => probe(server.url)).toMatch(/ true$/)
    await writeReport(await openReports(server.url))
  })

  it('finishes its requests and jobs on SIGTERM, ends its streams, and says goodbye', async () => {
    await using server = await project.start(START, production)
    await using other = await project.start(START, production)
    await using worker = await project.start(WORKER, production, /node started/)
    const nodes = async () => await project.run('npx mpreg client list-peers --json', production)
    const [, id = ''] =
      /node started id=(\S+)/.exec(await probe(server.url).then(server.output)) ?? []
    await expect.poll(nodes).toMatch(/(?:ws:.*){2}/s)
    const page = await openReports(server.url)
    await page.route('**/mpreg/rpc', (route) =>
      route.continue({ postData: route.request().postData()?.replace('"pages":5', '"pages":100') }),
    )
    await page.getByText('Write a report').click()
    await page.getByText(/of 100 pages/).waitFor()
    const request = fetch(`${server.url}/api/probe`, { method: 'POST' })
    await server.printed(/job began/)
    await server.printed(/request began/)

    const ended = server.signal('SIGTERM')
    // Next.js goes on serving a connection that was busy when the signal came, so none is reused.
    const headers = { connection: 'close' }
    await expect.poll(() => fetch(server.url, { headers }).then(Boolean, () => false)).toBe(false)
    project.write({ '../request': '' })
    expect(await (await request).text()).toBe('running')
    await server.printed(/Next.js exits/)
    project.write({ '../job': '' })
    expect(await ended).toBe(143)
    expect(server.output()).toMatch(/request finished.*Next.js exits.*job finished.*node stopped/s)
    expect(await project.run('npx mpreg workflow list slow --json', production)).toContain(
      'completed',
    )
    expect(await nodes()).not.toContain(id)
    expect(await worker.signal('SIGTERM')).toBe(0)
    await other.printed(/(?:left with a goodbye.*){2}/s)
    expect(other.output() + worker.output()).not.toContain('vanished')
  })

  it.for([
    ['Turbopack', undefined],
    ['webpack', `${BUILD} -- --webpack`],
  ] as const)('runs from a copy of the standalone server of %s', async ([name, command]) => {
    if (command !== undefined) await build(command)
    const copy = path.join(project.base, name)
    const built = (part: string) => path.join(project.folder, '.next', part)
    cpSync(built('standalone'), copy, { recursive: true, verbatimSymlinks: true })
    cpSync(built('static'), path.join(copy, '.next/static'), { recursive: true })
    expect(copiesIn(copy)).toBe(1)
    await using server = await project.start(`node ${copy}/server.js`, production)
    await expectOneNodeAndOneSetOfClasses(server.url)
    await writeReport(await openReports(server.url))
  })
})
