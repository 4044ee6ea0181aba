/** `mpreg dashboard`: opens the dashboard of a running node, or of a database, in a browser. */
import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import type { Command } from 'commander'
import { hasPassiveNode } from '../options/database-use.ts'
import {
  type MonitoringFlags,
  monitorClient,
  monitoringOptions,
  tokenOf,
} from '../options/monitoring-options.ts'
import { textAt } from '../output/json-value.ts'
import { firstLine } from '../output/outcome.ts'
import { notice, printResult, remark } from '../output/remark.ts'
import { answerFailure } from './answers.ts'
import type { MonitorClient } from './client.ts'

interface DashboardFlags extends MonitoringFlags {
  readonly print?: boolean
}

export function declareDashboard(command: Command): void {
  monitoringOptions(command)
    .option('--print', 'print the address, and open nothing')
    .action(async (flags: DashboardFlags) => {
      const client = monitorClient(flags)
      const page = `${client.url}/ui/`
      const signIn = await signInAddress(client, tokenOf(flags) !== undefined)
      if (flags.print !== true && (await openBrowser(signIn ?? page)))
        printResult('✅', `Opened ${page}`)
      else printAddress(signIn, page)
      if (hasPassiveNode()) await serveUntilStopped(client)
    })
}

function printAddress(signIn: string | undefined, page: string): void {
  printResult('', signIn ?? page)
  if (signIn !== undefined) remark('🔑', 'This address signs you in once, within a minute.')
}

/** Only this process has the token of its passive node, so only it can sign a user in again. */
async function serveUntilStopped(client: MonitorClient): Promise<void> {
  const keys = process.stdin.isTTY
    ? createInterface({ input: process.stdin, terminal: false })
    : undefined
  const again = keys === undefined ? '' : ' Press Enter for another sign-in address.'
  notice(`This command serves the dashboard from the database until you press Ctrl-C.${again}`)
  keys?.on('line', () =>
    signInAddress(client, true).then(
      (signIn) => printAddress(signIn, `${client.url}/ui/`),
      (error: unknown) => notice(firstLine(error)),
    ),
  )
  const { promise: stopped, resolve: stop } = Promise.withResolvers<void>()
  const signals = ['SIGINT', 'SIGTERM'] as const
  for (const signal of signals) process.on(signal, stop)
  await stopped
  for (const signal of signals) process.off(signal, stop)
  keys?.close()
}

/**
 * Exchanges the token for a one-time code and returns a sign-in URL that contains it. Returns
 * undefined if the user gave no token or the node has none configured.
 * @throws {CommandFailure} If there is no dashboard, or the token is wrong.
 */
async function signInAddress(
  client: MonitorClient,
  hasToken: boolean,
): Promise<string | undefined> {
  const answer = hasToken
    ? await client.postJson('/mgmt/v1/session/code', {})
    : await client.getJson('/mgmt/v1/whoami')
  const { body, status } = answer
  if (status === 200)
    return hasToken ? `${client.url}/mgmt/v1/session/enter?code=${textAt(body, 'code')}` : undefined
  // If no token was given, the dashboard asks for one itself.
  if (status === 409 || (status === 401 && !hasToken)) return undefined
  throw answerFailure(answer)
}

/**
 * A browser that stays in the foreground counts as started if it has not failed within this time.
 */
const START_MS = 2_000

/**
 * The program that opens a URL, by platform. Other platforms use `xdg-open`, but only if they have
 * a display.
 */
const OPENERS: ReadonlyMap<string, string> = new Map([
  ['win32', 'explorer.exe'],
  ['darwin', 'open'],
])

/** Opens a URL in a browser. Resolves with false if no browser could be started. */
function openBrowser(address: string): Promise<boolean> {
  const { DISPLAY, WAYLAND_DISPLAY } = process.env
  const program = OPENERS.get(process.platform) ?? (DISPLAY || WAYLAND_DISPLAY ? 'xdg-open' : '')
  if (program === '') return Promise.resolve(false)
  return new Promise((resolve) => {
    const child = spawn(program, [address], { detached: true, stdio: 'ignore' })
    const started = setTimeout(() => resolve(true), START_MS)
    const end = (isOpen: boolean) => {
      clearTimeout(started)
      resolve(isOpen)
    }
    child.once('error', () => end(false))
    // The exit code of explorer.exe on Windows is meaningless.
    child.once('exit', (code) => end(process.platform === 'win32' || code === 0))
    child.unref()
  })
}
