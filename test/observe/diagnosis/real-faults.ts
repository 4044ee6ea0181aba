/**
 * Injects realistic faults into real processes. For each fault, it measures how long `mpreg doctor`
 * and the dashboard take to report it, which wording they use, and how long the problem stays
 * listed after the repair. It prints a Markdown table.
 *
 *     node test/observe/diagnosis/real-faults.ts                        # all, three at a time
 *     # only the faults whose names contain these words
 *     node test/observe/diagnosis/real-faults.ts 'node killed' disk
 *     JOBS=1 node test/observe/diagnosis/real-faults.ts                 # one after the other
 *     # while two other processes keep the processors busy
 *     BUSY=2 node test/observe/diagnosis/real-faults.ts
 *
 * Each time runs from the moment the fault is in place to the end of the query that found it. Each
 * query is repeated one second after the previous response.
 */
import { execFile, spawn } from 'node:child_process'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import type { Browser, Page } from 'playwright-core'
import { startChromium } from '../../support/chromium.ts'
import { mpreg } from '../../support/run-mpreg.ts'
import { createRealFabric, type RealFabric } from './real-fabric.ts'
import { type FaultRow, REAL_FAULTS } from './real-rows.ts'

const JOBS = Number(process.env.JOBS ?? 3)
const NAMED_WITHIN_SECONDS = 60
const OVER_WITHIN_SECONDS = 45
const HEALTHY_WITHIN_SECONDS = 60
const PAUSE_MS = 1_000
const WHOLE_MAX = 300
const START_MS = 180_000

/** Matches problems that a busy machine causes, regardless of the injected fault. */
const BUSY_MACHINE = /starved of CPU|latency|disk of \S+ is slow|elects a leader again/

/** What an operator sees in the doctor's output or on the dashboard. */
interface Sight {
  /** The summaries of the problems, in the order shown. */
  readonly sentences: readonly string[]
  /** The command that the first problem suggests running next. */
  readonly command: string
  /** The full text of the dashboard page, if it lists no problems. */
  readonly whole?: string
}

interface Told {
  /** The seconds since the fault began, or undefined if the fault was never reported. */
  readonly seconds: number | undefined
  readonly sight: Sight
}

export interface RealResult {
  readonly row: FaultRow
  readonly doctor: Told
  readonly page: Told
  readonly commandCode: number | undefined
  readonly commandShows: boolean
  /**
   * The seconds until neither the doctor nor the dashboard listed a problem, or undefined if that
   * never happened.
   */
  readonly overSeconds: number | undefined
  /** The problem that was still listed when the wait timed out. */
  readonly left: string
}

type Look = () => Promise<Sight>

export async function tryFault(row: FaultRow, browser: Browser): Promise<RealResult> {
  const fabric = await createRealFabric(row.nodes ?? THREE, row.settingsOf?.bind(row))
  const page = await browser.newPage()
  try {
    // A node that runs from a checkout builds its dashboard when the dashboard is first opened.
    await page.goto(`${fabric.monitoringUrl}/ui/problems`, { timeout: START_MS })
    const looks: readonly [Look, Look] = [() => doctorOf(fabric), () => pageOf(page)]
    await row.prepare?.(fabric)
    for (const look of looks) await until(look, isQuiet, HEALTHY_WITHIN_SECONDS)
    const names = ({ sentences: [first = ''] }: Sight): boolean => row.says.test(first)
    const limit = row.namedWithinSeconds ?? NAMED_WITHIN_SECONDS
    // Timing starts after the injection, because restarting a node with the fault takes a while.
    await row.inject(fabric)
    const [doctor, seen] = await Promise.all(looks.map((look) => until(look, names, limit)))
    const next = doctor?.sight.command ?? ''
    const place = row.machine === undefined ? [] : inside(fabric, row.machine)
    const { code, output } = next === '' ? { code: undefined, output: '' } : await run(next, place)
    await row.repair(fabric)
    const over = await Promise.all(looks.map((look) => until(look, isQuiet, OVER_WITHIN_SECONDS)))
    const times = over.map(({ seconds }) => seconds)
    return {
      row,
      doctor: doctor as Told,
      page: seen as Told,
      commandCode: code,
      commandShows: row.shows.test(output),
      overSeconds: times.includes(undefined) ? undefined : Math.max(...(times as number[])),
      left: over.find(({ seconds }) => seconds === undefined)?.sight.sentences[0] ?? '',
    }
  } finally {
    await page.close()
    await fabric.close()
  }
}

const THREE = { 'eu-web-1': {}, 'eu-web-2': {}, 'eu-pay-1': {} }

const isQuiet = ({ sentences }: Sight): boolean => sentences.length === 0

async function until(
  look: Look,
  accepts: (sight: Sight) => boolean,
  limitSeconds: number,
): Promise<Told> {
  const since = performance.now()
  for (;;) {
    const sight = await look()
    const seconds = (performance.now() - since) / 1000
    if (accepts(sight)) return { seconds, sight }
    if (seconds > limitSeconds) return { seconds: undefined, sight }
    await sleep(PAUSE_MS)
  }
}

async function doctorOf({ monitoringUrl }: RealFabric): Promise<Sight> {
  const { stdout } = await mpreg(['doctor', '--url', monitoringUrl])
  const texts = stdout.split('\n\n').filter((text) => /^(?:critical|warning|info): /.test(text))
  const shown = texts.filter((text) => !BUSY_MACHINE.test(text.split('\n', 1)[0] ?? ''))
  const [, command = ''] = /^ {2}\$ (.*)$/m.exec(shown[0] ?? '') ?? []
  return { sentences: shown.map((text) => summaryOf(text)), command }
}

function summaryOf(text: string): string {
  return (text.split('\n', 1)[0] ?? '').replace(/^\w+: /, '')
}

async function pageOf(page: Page): Promise<Sight> {
  const texts = await page.locator('.problem:not(.over) .what').allInnerTexts()
  const asks = (await page.getByText(/^Asking/).count()) > 0
  const sentences = texts.filter((text) => !BUSY_MACHINE.test(text))
  if (asks && sentences.length === 0) return { sentences: ['Asking …'], command: '' }
  const whole = sentences.length === 0 ? await page.locator('body').innerText() : ''
  return { sentences, command: '', whole }
}

/**
 * Returns the command prefix that enters a node's namespaces. A node's private disk is visible only
 * to processes inside them.
 */
function inside(fabric: RealFabric, name: string): readonly string[] {
  const pid = String(fabric.process(name).pid)
  return ['nsenter', '--preserve-credentials', '--user', '--mount', '--target', pid]
}

/**
 * Runs a command in a shell with a minimal environment, like that of a user who has configured
 * nothing.
 */
function run(
  command: string,
  place: readonly string[] = [],
): Promise<{ readonly code: number; readonly output: string }> {
  const bin = join(dirname(fileURLToPath(import.meta.url)), '../../../bin')
  const PATH = [bin, dirname(process.execPath), process.env.PATH].join(':')
  return new Promise((resolve) => {
    const [program = 'sh', ...words] = [...place, 'sh', '-c', command]
    execFile(program, words, { env: { HOME: '/tmp', PATH } }, (error, stdout, stderr) =>
      resolve({ code: error === null ? 0 : Number(error.code ?? 1), output: `${stdout}${stderr}` }),
    )
  })
}

/** Runs the faults, and calls `report` with each result as soon as it is available. */
async function tryFaults(
  rows: readonly FaultRow[],
  jobs: number,
  report: (line: string) => void,
): Promise<void> {
  const browser = await startChromium()
  const waiting = [...rows]
  const work = async (): Promise<void> => {
    for (let row = waiting.shift(); row !== undefined; row = waiting.shift()) {
      const { name } = row
      report(await tryFault(row, browser).then(lineOf, (error) => `| ${name} | failed: ${error} |`))
    }
  }
  try {
    await Promise.all(Array.from({ length: jobs }, work))
  } finally {
    await browser.close()
  }
}

export function lineOf(result: RealResult): string {
  const { commandCode, commandShows, doctor, left, overSeconds, page, row } = result
  const [[said = 'nothing'], [read = `nothing, but: ${page.sight.whole?.slice(0, WHOLE_MAX)}`]] = [
    doctor.sight.sentences,
    page.sight.sentences,
  ]
  const next =
    commandCode === undefined
      ? 'none'
      : commandCode !== 0
        ? `exit code ${commandCode}`
        : commandShows
          ? 'leads on'
          : 'does not show the cause'
  const cells = [
    row.name,
    shown(doctor.seconds),
    shown(page.seconds),
    said,
    said === read ? 'the same' : read,
    next,
    overSeconds === undefined ? `no: ${left}` : shown(overSeconds),
  ]
  return `| ${cells.map((cell) => cell.replaceAll('|', '\\|').replaceAll('\n', ' ')).join(' | ')} |`
}

function shown(seconds: number | undefined): string {
  return seconds === undefined ? 'never' : seconds.toFixed(0)
}

const HEAD = [
  '| what was done | doctor, s | page, s | first sentence of the doctor | of the page | next command | over, s |',
  '| --- | --- | --- | --- | --- | --- | --- |',
]

if (import.meta.main) {
  const asked = process.argv.slice(2)
  const rows = REAL_FAULTS.filter(
    ({ name }) => asked.length === 0 || asked.some((word) => name.includes(word)),
  )
  // Exit explicitly, because the browser would otherwise keep the process alive.
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1))
  const busy = Array.from({ length: Number(process.env.BUSY ?? 0) }, () =>
    spawn(process.execPath, ['--eval', 'for (;;);'], { stdio: 'ignore' }),
  )
  process.once('exit', () => {
    for (const program of busy) program.kill()
  })
  for (const line of HEAD) console.log(line)
  await tryFaults(rows, JOBS, (line) => console.log(line))
  process.exit()
}
