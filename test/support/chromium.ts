/** Finds and starts the locally installed Chromium, for tests of code that runs in a browser. */
import { existsSync } from 'node:fs'
import { type Browser, chromium } from 'playwright-core'
import { findProgram } from './installed-programs.ts'

const executablePath = [
  process.env.CHROMIUM,
  // This build has the same engine but no windows, tabs or toolbars, which use processor time even
  // when they are not displayed.
  findProgram('chromium-headless-shell'),
  ...['chromium', 'chromium-browser', 'google-chrome'].map(findProgram),
  '/Applications/Chromium.app/Contents/MacOS/Chromium',
  '/Applications/Google Chrome.app/Contents/MacOS/Google Chrome',
].find((candidate) => candidate !== undefined && existsSync(candidate))

/** A missing browser skips the tests on a developer's machine, but makes them fail in CI. */
export const skipBrowser = executablePath === undefined && !process.env.CI
if (skipBrowser)
  console.warn('NO BROWSER TESTS: Chromium was not found. Install it, or set CHROMIUM to its path.')

export async function startChromium(): Promise<Browser> {
  if (executablePath === undefined)
    throw new Error('Chromium was not found; set CHROMIUM to its path')
  const quiet = [
    '--disable-quic',
    '--no-first-run',
    '--disable-background-networking',
    '--disable-component-update',
    '--disable-sync',
  ]
  return chromium.launch({
    executablePath,
    headless: true,
    args: ['--no-sandbox', '--disable-gpu', ...quiet],
  })
}
