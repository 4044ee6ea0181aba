/** The browser of this machine, for tests of what runs in pages. */
import { existsSync } from 'node:fs'
import { type Browser, chromium } from 'playwright-core'
import { findProgram } from './installed-programs.ts'

const executablePath = [
  process.env.CHROMIUM,
  // The same engine without windows, tabs and toolbars, which cost processor time also where nobody
  // sees them.
  findProgram('chromium-headless-shell'),
  ...['chromium', 'chromium-browser', 'google-chrome'].map(findProgram),
  '/Applications/Chromium.app/Contents/MacOS/Chromium',
  '/Applications/Google Chrome.app/Contents/MacOS/Google Chrome',
].find((candidate) => candidate !== undefined && existsSync(candidate))

/**
 * On a developer's machine a missing browser is no reason to fail; where every change is checked it
 * is.
 */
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
