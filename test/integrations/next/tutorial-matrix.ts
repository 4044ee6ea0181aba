/** The tests that follow the tutorial in an existing project. They download its tools. */
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { createPostgresServer } from '../../node/storage/postgres-server.ts'
import { startChromium } from '../../support/chromium.ts'
import { COMBINATIONS, type Combination, UNTRIED_OPTIONS } from './combinations.ts'
import { type InitAnswer, setUpExisting } from './existing-project.ts'
import { COMPILE_MS_MAX, NEWEST_NEXT, packInto, TutorialProject } from './tutorial-project.ts'

interface Trial extends Combination, InitAnswer {
  readonly project: TutorialProject
  readonly browser: Browser
}
type Server = Awaited<ReturnType<TutorialProject['start']>>

const timeout = 3 * COMPILE_MS_MAX

export function describeCombinations(
  combinations: readonly Combination[],
  { withBuilds }: { readonly withBuilds: boolean },
): void {
  let tarball: string
  let browser: Browser
  beforeAll(async () => {
    const folder = mkdtempSync(path.join(tmpdir(), 'mpreg-next-'))
    tarball = packInto(folder)
    browser = await startChromium()
    return () => browser.close().finally(() => rmSync(folder, { recursive: true }))
  }, timeout)

  for (const combination of combinations) {
    const { bundler, hasRouting, manager, next, skipsBuild } = combination
    describe(`Next.js ${next} with ${bundler} and ${manager}`, { shuffle: false, timeout }, () => {
      let project: TutorialProject
      let trial: Trial
      beforeAll(async () => {
        project = new TutorialProject()
        const answer = await setUpExisting(project, combination, tarball)
        trial = { ...combination, ...answer, project, browser }
      }, timeout)
      afterAll(() => project?.remove(), timeout)

      it('gets commands and paths from mpreg init that work', () => followInit(trial))
      it('shows a run in development, through a restart and an edit', () => develop(trial))
      if (hasRouting) it('says so if a rule takes the requests of its route', () => misroute(trial))
      if (withBuilds && !skipsBuild)
        it('shows a run in production, beside a worker', () => deploy(trial))
      if (next === NEWEST_NEXT) it('has no option that is unknown here', () => listOptions(trial))
    })
  }
}

async function followInit(trial: Trial): Promise<void> {
  const { config, manager, mcp, notes, project } = trial
  expect(notes[0]).toContain(`is ${config.basePath ?? ''}/mpreg.`)
  expect(await project.run(commandTo(trial, 'Run the test'))).toMatch(/pass 1\n/)
  const [, skill = ''] = /`([^`]*SKILL\.md)`/.exec(project.read('AGENTS.md')) ?? []
  if (manager !== 'yarn') expect(project.read(skill)).toContain('workflow')
  const { args, command } = mcp.mcpServers.mpreg
  expect(await project.run(`${command} ${args.join(' ')} --help`)).toMatch(/^Usage: mpreg mcp/)
}

async function develop(trial: Trial): Promise<void> {
  const { project } = trial
  const file = sourceOf(trial, 'workflows/report')
  const original = project.read(file)
  onTestFinished(() => project.write({ [file]: original }))
  // The run waits for a signal, so that it is open at the restart however long that takes.
  const held = original.replace('return `The', "await run.waitFor('go')\n$&")
  project.write({ [file]: held })
  const contract = sourceOf(trial, 'workflows/contract')
  project.write({
    [contract]: project.read(contract).replace('result:', 'signals: { go: z.null() }, $&'),
  })

  const dev = commandTo(trial, 'Start the server')
  await using server = await startServer(trial, dev)
  const page = await openReports(trial, server)
  await startReport(page)
  await page.getByText('4 of 5 pages').waitFor()
  const id = await page.evaluate("sessionStorage.getItem('report')")
  const url = page.url()
  // Otherwise the page's own requests would start the next node.
  await page.goto('about:blank')
  await server.signal('SIGINT')

  await using restarted = await startServer(trial, dev, { PORT: server.port })
  await page.goto(url)
  await page.getByText('4 of 5 pages').waitFor()
  project.write({
    [file]: held
      .replace('words.`', 'signs.`')
      .replace('node.workflow(', "process.stdout.write('edited\\n')\n$&"),
  })
  const status = `${restarted.url}${trial.config.basePath ?? ''}/mpreg/status/workflow.report/${id}`
  const outputAfterRequest = () =>
    fetch(status)
      .then((answer) => answer.text())
      .then(restarted.output)
  await expect
    .poll(outputAfterRequest, { timeout: COMPILE_MS_MAX, interval: 500 })
    .toMatch(/^edited/m)
  await project.run(`${programOf(trial, 'mpreg')} workflow signal report '${id}' go null`)
  await page.getByText('The report has 1500 signs.').waitFor()
  expect(await (await fetch(status)).json()).toMatchObject({ state: 'completed' })
  expect(restarted.output().match(/node started/g)).toHaveLength(1)
}

async function misroute(trial: Trial): Promise<void> {
  const dev = commandTo(trial, 'Start the server')
  for (const GREEDY of ['redirect', 'rewrite', 'middleware']) {
    await using server = await trial.project.start(dev, { GREEDY }, /node started|mpreg: .*\n/)
    expect(server.output()).toContain('no middleware, rewrite or redirect takes that request')
  }
}

async function deploy(trial: Trial): Promise<void> {
  const { config, packageManager, project } = trial
  const database = await createPostgresServer()
  onTestFinished(() => database.dispose())
  await database.start()
  const [login, node] = [sourceOf(trial, 'lib/mpreg-login'), sourceOf(trial, 'lib/mpreg')]
  project.write({
    '.env.production': `EMPTY= \nDATABASE_URL=\${UNSET:-${database.url}}\n`,
    [login]: project.read(login).replace(': undefined', ': _login.cookies.user'),
    // In development, the option lacked the basePath.
    [node]: project.read(node).replace('settings:', `path: '${config.basePath ?? ''}/mpreg', $&`),
  })
  expect(await project.run(`${packageManager} run build`)).not.toMatch(
    /warning|node started|mpreg: /i,
  )
  const start =
    config.output === 'standalone' ? copyStandalone(trial) : `${programOf(trial, 'next')} start`
  // Hosts sometimes set this by mistake, and it must not admit anyone.
  const mistake = { NODE_ENV: 'development' }
  await using server = await startServer(trial, start, mistake)
  await using _worker = await startServer(trial, commandTo(trial, 'Run a worker'))
  const status = `${server.url}${config.basePath ?? ''}/mpreg/status/workflow.report/1`
  await expect.poll(async () => (await fetch(status)).status).toBe(401)
  const page = await openReports(trial, server)
  const statuses: number[] = []
  page.on('response', (response) => statuses.push(response.status()))
  await startReport(page)
  await page.getByText('The report has 1500 words.').waitFor()
  expect(statuses.filter((one) => one === 308).length).toBeLessThanOrEqual(1)
  await server.signal('SIGTERM')
  expect(server.output()).toContain('node stopped')
}

function listOptions({ project }: Trial): void {
  const types = project.read('node_modules/next/dist/server/config-shared.d.ts')
  const options = /^export interface NextConfig .*?^\}/ms.exec(types)?.[0].match(/(?<=^ {4})\w+/gm)
  const tried = COMBINATIONS.flatMap(({ config }) => Object.keys(config))
  const untried = Object.values(UNTRIED_OPTIONS).flatMap((names) => names.trim().split(/\s+/))
  expect(new Set(options)).toEqual(new Set([...tried, 'redirects', 'rewrites', ...untried]))
}

/** Returns the command that starts the copy. */
function copyStandalone({ config, project }: Trial): string {
  const distDir = `${config.distDir ?? '.next'}`
  const copy = path.join(project.base, 'copy')
  const app = path.join(copy, path.relative(path.join(project.base, 'project'), project.folder))
  const options = { recursive: true, verbatimSymlinks: true }
  cpSync(path.join(project.folder, distDir, 'standalone'), copy, options)
  cpSync(path.join(project.folder, distDir, 'static'), path.join(app, distDir, 'static'), options)
  return `node ${app}/server.js`
}

/** The node must start before any request. */
async function startServer({ project }: Trial, command: string, variables = {}): Promise<Server> {
  const server = await project.start(command, variables, /node started|^mpreg: /m)
  onTestFinished(async ({ task }) => {
    if (task.result?.errors) console.log(server.output())
    await server.signal('SIGKILL')
  }, timeout)
  expect(server.output()).toContain('node started')
  return server
}

async function openReports({ browser, steps }: Trial, { url }: Server): Promise<Page> {
  const context = await browser.newContext()
  onTestFinished(() => context.close())
  await context.addCookies([{ name: 'user', value: 'ada', url }])
  const page = await context.newPage()
  page.setDefaultTimeout(COMPILE_MS_MAX)
  const [printed] = steps.flatMap(({ purpose }) => /(?<=localhost:3000).*/.exec(purpose) ?? [])
  expect((await page.goto(url + printed))?.status()).toBe(200)
  return page
}

/** A development server may reload a page that it has just compiled, which loses a click. */
async function startReport(page: Page): Promise<void> {
  const started = page.getByText(/of 5 pages|The report has/)
  do {
    const reloaded = page.waitForEvent('load').catch(() => {})
    await page.getByText('Write a report').click()
    await Promise.race([started.waitFor(), reloaded])
  } while (!(await page.evaluate("sessionStorage.getItem('report')")))
}

function commandTo({ steps }: Trial, purpose: string): string {
  return steps.find((step) => step.purpose.startsWith(purpose))?.command as string
}

function programOf({ manager }: Trial, name: string): string {
  return manager === 'yarn' ? `yarn run ${name}` : `node_modules/.bin/${name}`
}

function sourceOf({ file, isJavaScript }: Trial, name: string): string {
  return `${file.startsWith('src/') ? 'src/' : ''}${name}.${isJavaScript ? 'js' : 'ts'}`
}
